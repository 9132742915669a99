// Bugs against the manual's guarantees for workloads, nodes and the network, each for one of the audits.

import type { OracleName } from '../../world/check/oracle.ts';
import type { Draw, Mutant } from './mutant.ts';

const controllers = 'actors/leader/controllers',
  agents = 'actors/agents';

function mutant(
  name: string,
  oracle: OracleName,
  what: string,
  [file, find, replace]: readonly [string, string, string],
  draw: Draw,
): Mutant {
  return {
    name,
    oracle,
    what,
    area: file.includes('scheduler') ? 'scheduler' : 'controllers',
    edits: [{ file, find, replace }],
    draw,
  };
}

const calm = (...users: readonly string[]): Draw => ({ classes: ['links'], users });

export const guaranteeMutants: readonly Mutant[] = [
  mutant(
    'ordinals-skip-the-wait',
    'stateful-in-order',
    'an OrderedReady set creates a pod before the one below it is available',
    [`${controllers}/statefulset/plan.ts`, 'if (!available(pod)) return {', 'if (isDue(pod)) return {'],
    calm('database'),
  ),
  mutant(
    'scale-down-takes-claims',
    'claims-are-retained',
    'a scale-down deletes claims whose policy is Retain',
    [`${controllers}/statefulset/claims.ts`, "?.whenScaled === 'Delete'", '?.whenScaled !== undefined'],
    calm('database'),
  ),
  mutant(
    'daemons-all-at-once',
    'daemons-as-told',
    'a DaemonSet ignores pods that are already down when it updates',
    [`${controllers}/daemonset/plan.ts`, 'maxUnavailable - unavailable', 'maxUnavailable'],
    calm('daemon'),
  ),
  mutant(
    'exit-codes-inverted',
    'job-policies-hold',
    'a failure rule with NotIn matches the listed codes',
    [`${controllers}/job/policy.ts`, "operator === (values.includes(code) ? 'In' : 'NotIn')", 'values.includes(code)'],
    calm('dispatcher'),
  ),
  mutant(
    'cron-ignores-zone',
    'runs-on-schedule',
    'a schedule is matched in UTC, whatever its time zone',
    [
      `${controllers}/cronjob/local-times.ts`,
      'const { offsetMs, fromMs } = zone(upToMs);',
      'const offsetMs = 0, { fromMs } = zone(upToMs);',
    ],
    { ...calm('dispatcher'), minutes: 6 },
  ),
  mutant(
    'scales-down-blind',
    'scales-as-told',
    "an autoscaler scales down while one of its metrics can't be read",
    [`${controllers}/autoscaler/decision.ts`, 'recommended < current', 'recommended < 0'],
    { ...calm('scaler'), minutes: 4 },
  ),
  mutant(
    'restart-grace-ignored',
    'fails-over-as-told',
    'replicas are evicted from a node that announced its restart',
    ['actors/leader/node/failover.ts', 'isRestarting(node) ? restartGraceSeconds : 0', '0'],
    { classes: ['roll', 'outage'], users: ['deployer-1', 'deployer-2'], minutes: 3 },
  ),
  mutant(
    'lease-counts-twice',
    'runs-under-lease',
    'a node lets a fenced pod run for twice its lease',
    [`${agents}/fencing/holder.ts`, 'sentMs + seconds * 1000,', 'sentMs + seconds * 2000,'],
    { classes: ['outage'], users: ['singleton'] },
  ),
  mutant(
    'turn-passes-early',
    'never-runs-twice',
    "a lone worker's next pod starts while the last one is still stopping",
    [`${controllers}/lone-workers.ts`, '=> holdsTurn(state, pod))', '=> isActive(pod) && holdsTurn(state, pod))'],
    calm('loner'),
  ),
  mutant(
    'fence-not-awaited',
    'never-runs-twice',
    "a lone worker's next pod starts before the lease of the one on a lost node has expired",
    [`${controllers}/lone-workers.ts`, 'return leaseTermsOf(state, pod) !== null;', 'return false;'],
    { classes: ['outage', 'partition'], users: ['loner'], minutes: 3 },
  ),
  mutant(
    'prefers-the-opposite',
    'preferences-count',
    'preferred node affinity repels',
    ['actors/leader/scheduler/node-affinity.ts', '? weight : 0', '? 0 : weight'],
    calm('planner'),
  ),
  mutant(
    'block-without-exceptions',
    'policies-hold',
    'the exceptions of an ipBlock are dropped',
    [`${agents}/podnetwork/policy.ts`, 'subnets(ipBlock.except ?? [])', '[]'],
    calm('networker'),
  ),
  mutant(
    'local-policy-leaks',
    'services-as-told',
    'a Local traffic policy uses the endpoints of all nodes',
    [`${agents}/service/routes.ts`, 'choose(own, [isReady])', 'choose(candidates, [isReady])'],
    calm('networker'),
  ),
  mutant(
    'claim-goes-in-use',
    'claims-as-told',
    'a claim is removed while a pod uses it',
    [`${controllers}/volume/claims.ts`, '= isInUse(state, claim) ?', '= false ?'],
    calm('claimant'),
  ),
  mutant(
    'mount-is-writable',
    'mounts-as-told',
    'readOnly of a volume mount is ignored',
    [`${agents}/pod/volumes/container-mounts.ts`, 'readOnly || volume.readOnly', 'volume.readOnly'],
    calm('mounter'),
  ),
  mutant(
    'resize-overbooks',
    'resizes-as-told',
    'a node admits a resize without counting its other pods',
    [`${agents}/kubelet/resizes.ts`, 'asked[key] + used[key] > capacity[key]', 'false'],
    calm('resizer'),
  ),
  mutant(
    'killed-at-first-failure',
    'stopped-for-cause',
    'a probe fails at its first failure',
    [`${agents}/pod/probe-machine.ts`, '(context.probe.failureThreshold || 3)', '1'],
    calm('prober', 'tinkerer'),
  ),
  mutant(
    'probe-without-delay',
    'probes-as-told',
    'initialDelaySeconds is ignored',
    [`${agents}/pod/probe-machine.ts`, '(probe.initialDelaySeconds ?? 0) * 1000', '0'],
    calm('tinkerer'),
  ),
];
