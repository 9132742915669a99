// Reads, rehearses and plays one version of the manifests, and collects what that shows.

import { at } from '../../cluster/objects/fields.ts';
import { needsAnnotation } from '../../cluster/objects/kinds/needs.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { unsettledWarning } from '../scenario/runner/timeline.ts';
import { expandNodes, firstNodeGroup } from '../scenario/file/nodes.ts';
import type { ScenarioInput } from '../scenario/file/schema.ts';
import type { NotChecked } from '../scenario/file/surroundings/caveats.ts';
import { idOf, isReleased, ofKind } from '../scenario/file/surroundings/objects.ts';
import { rehearse } from '../rehearse/rehearse.ts';
import { BadInput } from '../world/artefact.ts';
import type { Threads } from '../world/threads.ts';
import type { CheckReport, Observation } from './findings.ts';
import { observationsOf, rehearsed } from './judge.ts';
import { installPlan, plansFor } from './plans.ts';
import type { Plan, Versions } from './plans.ts';
import { misfitsIn } from './wiring.ts';

export interface Stage {
  /** The cluster, without manifests or steps. */
  readonly base: ScenarioInput;
  readonly hasRealNodes: boolean;
  readonly threads: Threads<ScenarioInput, ScenarioResult>;
  hasTime(): boolean;
}

export interface Searched extends Pick<CheckReport, 'assumptions' | 'workloads' | 'plans'> {
  readonly observations: readonly Observation[];
  readonly notChecked: readonly NotChecked[];
}

export interface SearchOptions {
  onProgress(done: number, total: number): void;
  /** The search ends at the first observation for which this holds. */
  readonly stopsAt?: (observation: Observation) => boolean;
  readonly only?: ((plan: Plan) => boolean) | undefined;
}

export async function search(
  stage: Stage,
  versions: Versions,
  { onProgress, stopsAt = () => false, only = () => true }: SearchOptions,
): Promise<Searched> {
  const { base, threads } = stage;
  const setting = { objects: versions.objects, hasRealNodes: stage.hasRealNodes };
  const scenarioOf = ({ manifests, changes, faults }: Plan): ScenarioInput => ({ ...base, manifests, changes, faults });
  const observations: Observation[] = [];
  const notChecked: NotChecked[] = [];
  const assumptions = new Set<string>();
  const played = new Set<Plan>();

  function record(plan: Plan, result: ScenarioResult): void {
    played.add(plan);
    // A later plan begins with an install too, of this version or of the released one.
    const isInstall = plan.kind === 'install' || (plan.kind === 'definitions' && plan.changes === undefined);
    const symptoms = result.symptoms.filter(({ isFromSetUp }) => isInstall || !isFromSetUp);
    const { known = [], guessed = [] } = Object.groupBy(symptoms, ({ isGuess }) => (isGuess ? 'guessed' : 'known'));
    observations.push(...observationsOf(plan, { ...result, symptoms: known }, setting));
    const doubts = observationsOf(plan, { ...result, symptoms: guessed, applications: [] }, setting);
    for (const { object, severity, message } of doubts) {
      if (severity !== 'error' || notChecked.some((each) => each.object === object)) continue;
      const advice = `State its need with the annotation ${needsAnnotation}.`;
      notChecked.push({
        object,
        message: `In ${plan.title}, ${message} if it keeps a quorum, as its image suggests. ${advice}`,
      });
    }
    if (result.isUnsettled) notChecked.push({ message: `The outcome of ${plan.title}: ${unsettledWarning}.` });
  }

  const install = installPlan(versions);
  const installed = await threads.run(scenarioOf(install));
  record(install, installed);
  notChecked.push(...(installed.notChecked ?? []));
  for (const each of installed.assumptions ?? []) assumptions.add(each);
  const broken = new Set(
    installed.symptoms
      .filter(({ kind }) => ['replicas', 'pending', 'rollout', 'refused'].includes(kind))
      .map(({ object }) => object),
  );
  for (const { namespace, kind, name, timeline } of installed.applications) {
    const object = `${namespace}/${kind}/${name}`;
    if (broken.has(object))
      notChecked.push({ object, message: `${kind} ${name}: it never became ready, so nothing else was tried on it.` });
    else if (timeline.every(({ desired }) => desired === 0))
      assumptions.add(`${kind} ${name} is meant to have no pods.`);
  }

  const nodes = expandNodes(base.nodes.map((group) => firstNodeGroup.parse(group)));
  const plans = plansFor(versions, nodes, installed).filter(only);
  onProgress(1, plans.length + 1);
  for await (const result of threads.map(plans.map(scenarioOf), () => stage.hasTime() && !observations.some(stopsAt))) {
    record(plans[played.size - 1] as Plan, result);
    onProgress(played.size, plans.length + 1);
  }
  const left = plans.filter((plan) => !played.has(plan)).map(({ title }) => title);
  if (left.length > 0)
    notChecked.push({
      message: `There was no time for ${left.length} of ${plans.length + 1} plans, beginning with ${left[0]}. Raise --budget.`,
    });

  const objects = versions.objects.filter((each) => !broken.has(idOf(each)));
  try {
    observations.push(...rehearsed(await rehearse(scenarioOf(installPlan({ objects })), { fixes: false }), setting));
  } catch (error) {
    if (!(error instanceof BadInput)) throw error;
    notChecked.push({ message: `The permanent loss of a node: ${error.message}` });
  }
  // A dump's Jobs have already run.
  const jobs = ofKind(objects, 'Job', 'CronJob').filter(
    (each) => isReleased(each) && !at(each, 'spec.suspend') && !(each.kind === 'Job' && each.metadata.uid),
  );
  const isConsequence = ({ object, planKind }: Observation): boolean => broken.has(object) && planKind !== 'install';
  return {
    observations: [...observations, ...misfitsIn(versions)].filter((each) => !isConsequence(each)),
    notChecked,
    assumptions: [...assumptions],
    workloads: installed.applications
      .map(({ namespace, kind, name }) => `${namespace}/${kind}/${name}`)
      .concat(jobs.map(idOf))
      .filter((id) => !broken.has(id)),
    plans: [install, ...plans].map((plan) => ({ title: plan.title, isPlayed: played.has(plan) })),
  };
}
