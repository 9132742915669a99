// The package's `shoal/sim` entry point: scenarios and rehearsals for any test runner.

export { BadInput } from './world/artefact.ts';
export { scenarioCsv, scenarioPage, scenarioText } from './scenario/output/scenario.ts';
export type { Check, ClusterView, ObjectQuery } from './scenario/runner/judging/expectations.ts';
export type {
  ApplicationResult,
  AssertionHit,
  AssertionResult,
  CheckResult,
  ClientResult,
  ControllerResult,
  Diagnosis,
  ExpectationResult,
  FaultEffect,
  FaultResult,
  Interval,
  OutputLine,
  PodOutput,
  RealRunFacts,
  Sample,
  ScenarioResult,
  StoryLine,
  SuiteResult,
  Symptom,
  SymptomKind,
  TrafficResult,
  Unready,
} from './scenario/runner/result.ts';
export { judgeProperties } from './scenario/runner/judging/properties.ts';
export type { Property, PropertyTable } from './scenario/runner/judging/properties.ts';
export { checkLinearizable } from './scenario/file/linearizability.ts';
export type { Timed as TimedOperation, Verdict as LinearizabilityVerdict } from './world/check/api/linearizability.ts';
export type { OutputCheck } from './scenario/file/output-check.ts';
export type { LabelledLine } from './scenario/file/lines.ts';
export type { Cause, CauseKind } from './scenario/runner/cause.ts';
export { explore } from './scenario/explore/search.ts';
export type { Exploration, ExploreOptions, Finding } from './scenario/explore/search.ts';
export { findCapacity } from './scenario/runner/capacity.ts';
export type { Capacity, CapacityOptions } from './scenario/runner/capacity.ts';
export { runScenario } from './scenario/runner/run.ts';
export type { RunOptions } from './scenario/runner/run.ts';
export { onStateChange } from './scenario/runner/simulated/actors.ts';
export type { Inspect, InspectionContext, StateChange } from './scenario/runner/simulated/actors.ts';
export type { ScenarioSource } from './scenario/file/load.ts';
export { scenarioJsonSchema } from './scenario/file/schema.ts';
export { rehearsalCsv, rehearsalPage, rehearsalText } from './rehearse/output.ts';
export { rehearse } from './rehearse/rehearse.ts';
export type { RehearseOptions } from './rehearse/rehearse.ts';
export type { Failure, Findings, Outcome, Rehearsal, RehearsedApplication, Trial } from './rehearse/report.ts';
export { checkManifests } from './check/check.ts';
export type { CheckOptions } from './check/check.ts';
export type { CheckFinding, CheckReport } from './check/findings.ts';
export { checkText } from './check/output.ts';
export type {
  LabPolicy,
  NodeFailure,
  PolicyContext,
  PolicyTask,
  ProgressAnswer,
  ProgressWindow,
} from './world/policy/lab-policy.ts';
