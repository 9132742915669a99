// For each cause: advice, and a patch that may cure it. A patch is only a guess until the check has been rerun with it.
// A cause that isn't listed gets no advice.

import { sameContent } from '../../cluster/canonical.ts';
import { at, fieldsOf, listAt, numberAt, textAt, withAt } from '../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { findsNoNode } from '../scenario/runner/cause.ts';
import type { CauseKind } from '../scenario/runner/cause.ts';
import {
  hookEventsOf,
  idOf,
  isDeletedOnSuccess,
  isHelmHook,
  isReleased,
  podSpecPathOf,
  templateOf,
  titleOf,
} from '../scenario/file/surroundings/objects.ts';
import { byId } from './findings.ts';
import type { Observation } from './findings.ts';
import { dataRemedies, pathRemedies } from './invariant-remedies.ts';
import { budgetsOf, servicesOf } from './judge.ts';
import { inContainers, patchOf, reverting, setting } from './patches.ts';
import type { Case, Remedy } from './patches.ts';
import type { Versions } from './plans.ts';

/** The likeliest first. */
export function remediesFor(finding: Observation, versions: Versions): Remedy[] {
  const { cause, rule } = finding;
  const subject = byId([...(versions.released ?? []), ...versions.objects], cause.object);
  if (subject === undefined) return [];
  const given: Case = { ...versions, finding, cause, subject, containers: templateOf(subject)?.spec.containers ?? [] };
  // For a blocked drain, always advise on the disruption budget. The budget is what refuses the eviction, whatever made
  // a replica unavailable.
  if (rule === 'drain') return [...(cause.kind === 'topology-spread' ? spreading(given) : []), ...drain(given)];
  const lacksPlace = findsNoNode(cause) || cause.kind === 'quota-exceeded';
  const isSurge =
    rule === 'rollout' && subject.kind !== 'StatefulSet' && lacksPlace && cause.kind !== 'exclusive-claim';
  if (!isSurge) return [...(byCause[cause.kind]?.(given) ?? [])];
  const advice = 'There is no place for an extra pod, so let the rollout stop an old one first.';
  return [rolling(subject, { maxSurge: 0, maxUnavailable: 1 }, advice)];
}

/** Builds a remedy that has no patch, only advice that points at a field of the pod spec. */
const about =
  (field: string, advice: string) =>
  ({ subject }: Case): Remedy[] => [{ advice, culprit: [subject, `${podSpecPathOf(subject)}.${field}`] }];

const rolling = (workload: ObjectInput, rollingUpdate: object, advice: string): Remedy =>
  setting(
    workload,
    workload.kind === 'Deployment' ? 'spec.strategy' : 'spec.updateStrategy',
    { type: 'RollingUpdate', rollingUpdate },
    advice,
  );

const oneAtATime = (budget: ObjectInput, advice: string): Remedy => {
  const hasMinimum = at(budget, 'spec.minAvailable') !== undefined;
  return {
    ...setting(budget, 'spec', { ...(hasMinimum && { minAvailable: null }), maxUnavailable: 1 }, advice),
    culprit: [budget, hasMinimum ? 'spec.minAvailable' : 'spec.maxUnavailable'],
  };
};

function* missing(given: Case): Generator<Remedy> {
  const { subject, objects, cause } = given;
  if (isEarlyHook(subject)) return yield laterHook(subject);
  const hook = objects.find((each) => idOf(each) === cause.detail && hookEventsOf(each).length > 0);
  if (hook === undefined) return yield { advice: 'Use the name that this release has, or keep the old one in it.' };
  yield {
    culprit: [hook, 'metadata.annotations'],
    advice: `${titleOf(hook)} is a hook, so the release doesn't keep it. Make it an ordinary object, and give other hooks a copy under another name.`,
  };
}

function heldDisk({ subject }: Case): Remedy[] {
  if (subject.kind !== 'Deployment') return [];
  if ((numberAt(subject, 'spec.replicas') ?? 1) > 1)
    return [
      {
        advice:
          'Replicas on different nodes cannot share a ReadWriteOnce claim. Use a StatefulSet, or a ReadWriteMany class.',
      },
    ];
  const advice =
    'Stop the old pod first, so that it lets go of its ReadWriteOnce disk. Each rollout then has a short outage.';
  return [setting(subject, 'spec.strategy', { type: 'Recreate', rollingUpdate: null }, advice)];
}

function namePort({ subject, containers, cause: { detail: portName } }: Case): Remedy[] {
  const unnamed = containers.flatMap(({ name, ports = [] }) =>
    ports.length === 1 && !ports[0]?.name ? { name, ports: [{ ...ports[0], name: portName }] } : [],
  );
  return [
    inContainers(subject, unnamed.slice(0, 1), `Name the container's port ${portName}, or give the probe its number.`),
  ];
}

function* spreading({ subject: workload }: Case): Generator<Remedy> {
  const strict = (templateOf(workload)?.spec.topologySpreadConstraints ?? []).filter(
    (each) => each.whenUnsatisfiable === 'DoNotSchedule' && each.nodeTaintsPolicy !== 'Honor',
  );
  if (strict.length > 0)
    yield setting(
      workload,
      `${podSpecPathOf(workload)}.topologySpreadConstraints`,
      strict.map((each) => ({ ...each, nodeTaintsPolicy: 'Honor' })),
      'A node that is down or cordoned still counts as a domain. Set nodeTaintsPolicy: Honor, or whenUnsatisfiable: ScheduleAnyway.',
    );
}

function* waiting({ subject, objects, finding, cause }: Case): Generator<Remedy> {
  if (finding.rule === 'cascade')
    return yield inContainers(subject, [], 'A liveness probe should test only its own container.');
  if (isEarlyHook(subject)) return yield laterHook(subject);
  if (finding.rule === 'job') return;
  const own = servicesOf(subject, objects).find(
    (each) => each.spec.clusterIP === 'None' && idOf(each) === cause.detail,
  );
  if (own !== undefined) {
    const publish = setting(
      own,
      'spec.publishNotReadyAddresses',
      true,
      'Its pods look for each other before they are ready, so publish their addresses from the start.',
    );
    const parallel = setting(
      subject,
      'spec.podManagementPolicy',
      'Parallel',
      'Its pods wait for each other, so start them together and publish their addresses from the start.',
    );
    if (!own.spec.publishNotReadyAddresses) yield publish;
    yield { ...parallel, patch: [publish, parallel].flatMap(({ patch = [] }) => patch) };
  }
  yield { advice: 'Let one of them start without waiting, and retry at run time.' };
}

function* addProbes(given: Case): Generator<Remedy> {
  const probed = given.containers.flatMap(({ name, readinessProbe, ports: [port] = [] }) =>
    port && !readinessProbe ? { name, readinessProbe: { tcpSocket: { port: port.containerPort } } } : [],
  );
  yield inContainers(given.subject, probed, 'Add a readiness probe, so that old pods stay until the new ones serve.');
  yield* slowRollout(given);
}

function slowRollout({ subject }: Case): Remedy[] {
  const bounds = subject.kind === 'Deployment' ? { maxSurge: 1, maxUnavailable: 0 } : { maxUnavailable: 1 };
  return [rolling(subject, bounds, 'Replace one pod at a time.')];
}

function limitEvictions({ subject, objects }: Case): Remedy[] {
  const [budget] = budgetsOf(subject, objects);
  if (budget !== undefined) return [oneAtATime(budget, 'Its budget allows too many evictions at once.')];
  const added = patchOf({ ...subject, apiVersion: 'policy/v1', kind: 'PodDisruptionBudget' }, 'spec', {
    maxUnavailable: 1,
    selector: at(subject, 'spec.selector'),
  });
  const advice = 'Add a disruption budget, so that a drain waits for the replacements.';
  return [{ advice, culprit: [subject, 'spec.replicas'], patch: [added] }];
}

function unhook({ subject }: Case): Remedy[] {
  const keys = Object.keys(subject.metadata.annotations ?? {}).filter((key) =>
    /^(helm\.sh|argocd\.argoproj\.io)\/hook/.test(key),
  );
  const advice = `${titleOf(subject)} is a hook, so each release deletes it and creates it anew. Make it an ordinary object of the release.`;
  return [setting(subject, 'metadata.annotations', Object.fromEntries(keys.map((key) => [key, null])), advice)];
}

function* drain({ subject, objects }: Case): Generator<Remedy> {
  // If a workload has two disruption budgets, keep the one without `minAvailable`, because that budget adapts to the
  // number of replicas.
  const hasMinimum = (each: ObjectInput): number => Number(at(each, 'spec.minAvailable') !== undefined);
  const [budget, second] = budgetsOf(subject, objects).sort((a, b) => hasMinimum(a) - hasMinimum(b));
  const batch =
    budget &&
    objects.find(
      (each) =>
        each.kind.endsWith('Job') &&
        isReleased(each) &&
        !isDeletedOnSuccess(each) &&
        budgetsOf(each, [budget]).length > 0,
    );
  // Only a whole `minAvailable` works without knowing how many pods there should be.
  if (budget && batch && numberAt(budget, 'spec.minAvailable') === undefined) {
    const matchExpressions = [
      ...listAt(budget, 'spec.selector.matchExpressions'),
      { key: 'job-name', operator: 'DoesNotExist' },
    ];
    yield setting(
      budget,
      'spec.selector',
      { ...fieldsOf(at(budget, 'spec.selector')), matchExpressions },
      `The budget also selects the pods of ${titleOf(batch)}. A Job has no scale, so the budget allows no eviction while they exist. Leave them out.`,
    );
  }
  if (second !== undefined)
    yield {
      ...setting(second, '$patch', 'delete', 'Keep one budget for these pods.'),
      culprit: [second, 'spec.selector'],
    };
  else if (budget !== undefined)
    yield oneAtATime(budget, 'Let the budget allow one eviction, or run more replicas than it asks for.');
}

function* webhook({ subject, objects, cause }: Case): Generator<Remedy> {
  const hooks = listAt(subject, 'webhooks');
  const service = at(hooks[Number(cause.field?.[1])], 'clientConfig.service');
  const namespace = textAt(service, 'namespace');
  const excluding = (selector: string, key: string, values: unknown[], advice: string): Remedy => {
    const changes = hooks
      .filter((hook) => textAt(hook, 'failurePolicy') !== 'Ignore')
      .map((hook) => ({
        name: at(hook, 'name'),
        [selector]: {
          ...fieldsOf(at(hook, selector)),
          matchExpressions: [...listAt(hook, `${selector}.matchExpressions`), { key, operator: 'NotIn', values }],
        },
      }));
    return { advice, patch: [patchOf(subject, 'webhooks', changes)] };
  };
  const [label] = Object.entries(
    fieldsOf(at(byId(objects, `${namespace}/Service/${textAt(service, 'name')}`), 'spec.selector')),
  );
  if (namespace !== 'default')
    yield excluding(
      'namespaceSelector',
      'kubernetes.io/metadata.name',
      [namespace],
      "Exempt the webhook's own namespace, so that its pods can start while it is down.",
    );
  else if (label !== undefined)
    yield excluding(
      'objectSelector',
      label[0],
      [label[1]],
      "Exempt the webhook's own pods. Any pod with that label then bypasses it, so a namespace of its own is safer.",
    );
  const others = objects
    .flatMap((each) => listAt(each, 'webhooks'))
    .map((hook) => textAt(hook, 'clientConfig.service.namespace'))
    .filter((each) => !['', 'default', namespace].includes(each));
  if (others.length > 0)
    yield excluding(
      'namespaceSelector',
      'kubernetes.io/metadata.name',
      [...new Set(others)],
      "Exempt the namespaces of the other webhooks, so that they don't wait for each other.",
    );
}

const statefulSetFields = ['selector', 'serviceName', 'podManagementPolicy', 'volumeClaimTemplates'].map(
  (name) => `spec.${name}`,
);
const claimFields = ['storageClassName', 'accessModes', 'volumeMode', 'resources'].map((name) => `spec.${name}`);

function* refusedChange({ subject, released = [], finding }: Case): Generator<Remedy> {
  const old = byId(released, idOf(subject));
  if (old === undefined || finding.planKind === 'rollback') return;
  if (subject.kind === 'Job') {
    const { patch = [], advice } = hookRemedy(
      subject,
      'A Job cannot be changed. As a Helm hook it is created anew; otherwise give it a new name in each release.',
    );
    return yield { advice, patch };
  }
  const candidates =
    subject.kind === 'Service' ? ['spec.clusterIP'] : [...statefulSetFields, ...claimFields, 'type', 'roleRef'];
  const field = candidates.find((each) => !sameContent(at(old, each) ?? null, at(subject, each) ?? null));
  const advice =
    'Keep the released value. To change it, create the object under a new name, or delete it before the upgrade.';
  if (field === undefined) return yield { advice };
  const patch = patchOf(subject, field, reverting(at(subject, field), at(old, field)));
  const labels = field === 'spec.selector' ? at(old, 'spec.selector.matchLabels') : undefined;
  yield {
    advice,
    culprit: [subject, field],
    patch: [labels ? withAt(patch, 'spec.template.metadata.labels', labels) : patch],
  };
}

const hookRemedy = (job: ObjectInput, advice: string): Remedy =>
  setting(
    job,
    'metadata.annotations',
    hookEventsOf(job).length > 0 && !isHelmHook(job)
      ? { 'argocd.argoproj.io/hook': 'Sync' }
      : { 'helm.sh/hook': 'post-install,post-upgrade' },
    advice,
  );

const isEarlyHook = (workload: ObjectInput): boolean =>
  ['Job', 'Pod'].includes(workload.kind) && hookEventsOf(workload).some((event) => event.startsWith('pre-'));

const laterHook = (job: ObjectInput): Remedy =>
  hookRemedy(
    job,
    'The hook runs before the objects of the release exist. Run it after them, or make what it needs an earlier hook.',
  );

function addRequests({ subject, containers, cause: { detail: resource = '' } }: Case): Remedy[] {
  const lacking = containers.filter(
    ({ resources }) => !(resources?.requests?.[resource] ?? resources?.limits?.[resource]),
  );
  const requests = { [resource]: resource === 'cpu' ? '100m' : '128Mi' };
  const advice =
    'Utilization is a share of the request, so every container needs one. Set it to what the program usually uses.';
  return [
    inContainers(
      subject,
      lacking.map(({ name }) => ({ name, resources: { requests } })),
      advice,
    ),
  ];
}

const tolerations = about('tolerations', 'Tolerate only the taints that it needs, or set tolerationSeconds.');

const byCause: Partial<Record<CauseKind, (given: Case) => Iterable<Remedy>>> = {
  ...pathRemedies,
  ...dataRemedies,
  'topology-spread': spreading,
  'exclusive-claim': heldDisk,
  'disk-held': heldDisk,
  'webhook-down': webhook,
  'quota-needs-resources': () => [
    { advice: 'Set these resources on every container and init container, or add a LimitRange with defaults.' },
  ],
  'missing-object': missing,
  'missing-key': missing,
  'root-user': () => [{ advice: 'Run the container as another user, or remove runAsNonRoot.' }],
  'unnamed-port': namePort,
  'waits-for-service': waiting,
  'never-exits': () => [
    { advice: 'Make the server an init container with restartPolicy: Always, which ends with the Job.' },
  ],
  'bare-pod': () => [{ advice: 'Nothing replaces a bare pod. Use a Deployment.' }],
  'hook-recreated': unhook,
  'no-readiness-probe': addProbes,
  preempted: about(
    'priorityClassName',
    'Raise its priority, or set preemptionPolicy: Never on the class of the pods that displace it.',
  ),
  'rollout-strategy': slowRollout,
  evicted: limitEvictions,
  'probe-kills': about(
    'containers',
    'A probe restarts it before it has started. Give it a startup probe that outlasts its start-up.',
  ),
  'node-lost': ({ subject }) => [
    {
      culprit: [subject, 'spec.replicas'],
      advice: 'Run enough replicas, on enough nodes and zones, to lose any one of them.',
    },
  ],
  'change-refused': refusedChange,
  'unstable-api': () => [
    {
      advice:
        'Use the stable version. If the chart chooses one by .Capabilities, render it with --api-versions and --kube-version.',
    },
  ],
  'duplicate-key': () => [
    {
      advice:
        'Remove the duplicate. Helm 3 and kubectl accept it, but server-side apply, as in Helm 4 and Flux, does not.',
    },
  ],
  'replicas-removed': () => [
    {
      advice:
        'Release this at a quiet time, or first remove the field from what was last applied (`kubectl apply edit-last-applied`).',
    },
  ],
  'replicas-overrule': ({ subject }) => [
    setting(subject, 'spec.replicas', null, 'Leave the number of replicas to the autoscaler.'),
  ],
  'no-request': addRequests,
  'tolerates-closed-node': tolerations,
  'tolerates-outage': tolerations,
  'ordered-quorum': ({ subject }) => [
    setting(subject, 'spec.podManagementPolicy', 'Parallel', 'Start the members together.'),
  ],
};
