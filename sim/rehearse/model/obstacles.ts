// Explains why an application doesn't get its pods back, from the state in which a run ended.

import { fenceAnnotation } from '../../../cluster/objects/records/nodes/fencing.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/kinds/node-affinity.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { bytesText } from '../../../cluster/objects/values/amounts.ts';
import type { Obstacle } from '../../../sdk/rehearsal.ts';
import { shortPath } from '../copy/types.ts';
import type { App } from './model.ts';
import type { Hold, Replica, Run } from './run.ts';
import { canReach, volumesOf } from './volumes.ts';
import { blamesAntiAffinity, blamesLackOf } from '../../scenario/runner/manifests/obstacles.ts';

export type Finding = readonly [Obstacle, string];

interface Case {
  readonly run: Run;
  readonly app: App;
  /** For each pod that was ready and has no ready successor, the last of its line. */
  readonly missing: readonly Replica[];
}

/** The first that applies is the explanation. */
const explanations: readonly ((subject: Case) => Finding | null)[] = [
  lostQuorum,
  barePod,
  refused,
  strandedClaim,
  operator,
  pinned,
  noRoom,
  attached,
  notReplaced,
];

export function obstacleOf(subject: Case): Finding {
  for (const explain of explanations) {
    const finding = explain(subject);
    if (finding !== null) return finding;
  }
  const hold = subject.missing.find((replica) => replica.hold !== null)?.hold;
  return hold ? holdFinding(hold) : ['other', 'it has too few pods'];
}

export function holdFinding(hold: Hold): Finding {
  switch (hold.by) {
    case 'webhook': {
      const { name, service, hasConditions } = hold.webhook;
      return [
        'webhook',
        `the webhook ${name} fails closed, and its Service ${shortPath(service ?? '')} is down` +
          (hasConditions ? ' (its matchConditions are assumed to hold)' : ''),
      ];
    }
    case 'admission':
      return ['admission', `a new pod is refused: ${hold.detail}`];
    case 'lack':
      return ['admission', `a new pod can't start: ${hold.detail}`];
    case 'quota':
      return ['admission', hold.detail];
    case 'copies':
      return ['claim', hold.detail];
    case 'budget':
      return ['budget', hold.detail];
    case 'attachment':
      return ['attachment', `its claim ${hold.detail} stays attached to another node, until its pod there is gone`];
    default:
      return ['other', hold.detail];
  }
}

export const memoryText = (bytes: number): string => bytesText(bytes);

const survivors = ({ model, failure }: Run): Node[] =>
  model.placer.view.ordered.filter(({ name, ready }) => ready && !failure.nodes.includes(name)).map(({ node }) => node);

function heldBy({ missing }: Case, ...kinds: Hold['by'][]): Finding | null {
  const hold = missing.find((replica) => replica.hold !== null && kinds.includes(replica.hold.by))?.hold;
  return hold ? holdFinding(hold) : null;
}

function lostQuorum({ run }: Case): Finding | null {
  return run.outage.hasQuorum ? null : ['quorum', 'quorum lost, so nothing is rescheduled'];
}

function barePod({ app }: Case): Finding | null {
  return app.controller === 'none' ? ['bare-pod', 'nothing recreates a pod that has no controller'] : null;
}

function refused(subject: Case): Finding | null {
  return heldBy(subject, 'webhook', 'admission', 'quota', 'copies', 'lack');
}

function attached(subject: Case): Finding | null {
  return heldBy(subject, 'attachment');
}

function strandedClaim({ run, missing }: Case): Finding | null {
  const { view } = run.model.placer,
    others = survivors(run);
  const stranded = missing
    .flatMap(({ pod }) => volumesOf(pod, view.storage))
    .find(({ volume }) => !others.some((node) => canReach(volume, node)));
  if (stranded === undefined) return null;
  const isLocal =
    run.failure.kind !== 'zone' || view.ordered.filter(({ node }) => canReach(stranded.volume, node)).length < 2;
  const where = isLocal
    ? `is on the ${run.failure.kind === 'drain' ? 'drained' : 'dead'} node`
    : 'is tied to that zone';
  return ['claim', `its claim ${stranded.claim.metadata.name} ${where}`];
}

function operator({ app, missing }: Case): Finding | null {
  if (app.controller !== 'operator' || missing.some(({ hold }) => hold?.by === 'scheduler')) return null;
  return ['operator', 'only its operator can replace a pod'];
}

function pinned({ run, app, missing }: Case): Finding | null {
  const spec = missing[0]?.pod.spec,
    others = survivors(run);
  if (others.length === 0) return ['room', 'there is no other node'];
  if (app.workload?.spec.template?.spec.nodeName) return ['pinned', 'its template sets nodeName'];
  if (spec === undefined || others.some((node) => matchesNodeAffinity(spec, node))) return null;
  return ['pinned', 'no other node matches its node selector or affinity'];
}

function noRoom({ missing }: Case): Finding | null {
  const pending = missing.filter(({ hold }) => hold?.by === 'scheduler'),
    [first] = pending;
  if (first?.hold?.by !== 'scheduler') return null;
  if (first.hold.lacksMemory === true) return ['room', `no room: ${first.hold.detail}`];
  const message = first.hold.detail,
    { cpuMilli, memoryBytes, others } = requestOf(first.pod);
  const needs: (readonly [resource: string, amount: string])[] = [
    ['cpu', `${cpuMilli / 1000} CPU`],
    ['memory', memoryText(memoryBytes)],
    ['pods', 'pod slot'],
    ['attachments', 'attached volume'],
    ...others.map(([name, milli]) => [name, `${milli / 1000} ${name}`] as const),
  ];
  const lacking = needs.filter(([resource]) => blamesLackOf(resource, message)).map(([, amount]) => amount);
  if (lacking.length > 0) return ['room', `no room for ${pending.length} × ${lacking.join(' and ')}`];
  return blamesAntiAffinity(message) ? ['other', 'anti-affinity rules out the remaining nodes'] : null;
}

function notReplaced({ run, app, missing }: Case): Finding | null {
  const pod = missing.find(({ phase }) => phase === 'lost')?.pod;
  if (pod === undefined) return null;
  if (app.controller === 'ordinals') {
    const remedy =
      run.model.snapshot.platform === 'shoal'
        ? `removed with \`shoal leave\`; ${fenceAnnotation} in its pod template would let it move by itself`
        : 'deleted, or tainted as node.kubernetes.io/out-of-service';
    return ['identity', `${pod.metadata.name} is not replaced until its node returns or is ${remedy}`];
  }
  const reason = run.outage.isPaused(pod.spec.nodeName ?? '')
    ? 'evictions stop while so many nodes are down'
    : 'they tolerate the outage';
  return ['other', `its pods are not evicted: ${reason}`];
}
