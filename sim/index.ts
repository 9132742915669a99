// The package's `shoal/sim` entry point: scenarios and rehearsals for any test runner.

export { BadInput } from './artefact.ts';
export { scenarioCsv, scenarioPage, scenarioText } from './output/scenario.ts';
export type { Check, ClusterView, ObjectQuery } from './runner/expectations.ts';
export type {
  ApplicationResult,
  ControllerResult,
  ExpectationResult,
  FaultResult,
  Interval,
  Sample,
  ScenarioResult,
} from './runner/result.ts';
export { runScenario } from './runner/run.ts';
export type { RunOptions } from './runner/run.ts';
export type { ScenarioSource } from './scenario/load.ts';
export { scenarioJsonSchema } from './scenario/schema.ts';
export { rehearsalCsv, rehearsalPage, rehearsalText } from './rehearse/output.ts';
export { rehearse } from './rehearse/rehearse.ts';
export type { RehearseOptions } from './rehearse/rehearse.ts';
export type { Failure, Findings, Outcome, Rehearsal, RehearsedApplication, Trial } from './rehearse/report.ts';
