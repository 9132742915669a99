// Mutants of the controllers and the kubelet.

import type { Mutant } from './mutant.ts';

const controllers: readonly Mutant[] = [
  {
    name: 'ownership-lost', area: 'controllers', oracle: 'no-orphans',
    what: 'a ReplicaSet is made first and given its owner then, by a controller that remembers which it '
      + 'made: a crash between loses it',
    edits: [
      {
        file: 'actors/leader/controllers/controller.ts', find: 'refusal: context.refusals[key] ?? null,',
        replace: 'refusal: context.refusals[key] ?? null, made: (context.queue.made ??= new Set()),',
      },
      {
        file: 'actors/leader/controllers/deployment/controller.ts',
        find: '  if (get(state, objectKey(resources.replicaSets, namespace, setName)) !== null) {',
        replace: `  const half = get(state, objectKey(resources.replicaSets, namespace, setName));
  if (half !== null && context.made.has(half.metadata.uid)) {
    const metadata = { ...half.metadata, ownerReferences: [ownerReference(deployment)] };
    return { steps: [{ ops: [updateOp(resources.replicaSets, half, { ...half, metadata })] }] };
  }
  if (half !== null) {`,
      },
      {
        file: 'actors/leader/controllers/deployment/controller.ts',
        find: '        ownerReferences: [ownerReference(deployment)],', replace: '',
      },
      {
        file: 'actors/leader/controllers/deployment/controller.ts', find: '  const revision = exactMaxRevision(all) + 1n;\n',
        replace: '  const revision = exactMaxRevision(all) + 1n, uid = context.newUid();\n'
          + '  context.made.add(uid);\n',
      },
      {
        file: 'actors/leader/controllers/deployment/controller.ts',
        find: '    { uid: context.newUid(), nowWallMs: context.nowWallMs },',
        replace: '    { uid, nowWallMs: context.nowWallMs },',
      },
      {
        file: 'actors/leader/controllers/claim.ts', find: 'if (leaving || matches === (controller !== null)',
        replace: 'if (leaving || matches || matches === (controller !== null)',
      },
    ],
    draw: { classes: ['crash-leader', 'crash', 'partition', 'slow-disk'] },
  },
  {
    name: 'missed-delete', area: 'controllers', oracle: 'no-orphans',
    what: 'an owner\'s deletion that no collector saw as it happened is never made up for',
    edits: [{
      file: 'actors/leader/controllers/garbage.ts',
      find: 'yield matters(object) ? key : \'\'', replace: 'yield \'\'',
    }],
    draw: { classes: ['crash-leader', 'slow-disk', 'links', 'partition'] },
  },
  {
    name: 'adoption-ignores-uid', area: 'controllers', oracle: 'no-foreign-deletion',
    what: 'what a selector matches is taken for one\'s own, whoever controls it',
    edits: [{
      // What somebody else controls is not even looked at, so that has to go as well.
      file: 'cluster/state/query.ts',
      find: 'return all.map(({ object }) => object as T);',
      replace: 'return list<T>(state, resource, namespace);',
    }, {
      file: 'actors/leader/controllers/claim.ts',
      find: 'if (controller !== null && controller.uid !== owner.metadata.uid) continue;',
      replace: 'if (controller !== null && controller.uid !== owner.metadata.uid\n'
        + '      && !matchesSelector(selector, object.metadata.labels)) continue;',
    }],
    draw: { classes: ['crash', 'partition'] },
  },
  {
    name: 'counted-apart', area: 'controllers', oracle: 'ends-are-counted',
    what: 'what a Job counts is written in one command, and what it has counted is let go of in another: '
      + 'a leader that is lost between them has the next one count again',
    edits: [{
      file: 'actors/leader/controllers/job/controller.ts',
      find: '  return [...ops.length === 0 ? [] : [own], ...joined === undefined ? made : []];',
      replace: '  const apart = [said, ops.slice(said.length)].filter((some) => some.length > 0)\n'
        + '    .map((some) => ({ ...own, ops: some }));\n'
        + '  return [...apart, ...joined === undefined ? made : []];',
    }],
    draw: { classes: ['crash-leader', 'slow-disk', 'links', 'partition'] },
  },
  {
    name: 'finalizer-removed-early', area: 'controllers', oracle: 'clean-up-first',
    what: 'a namespace is let go once its content was asked to go, not once it is gone',
    edits: [{
      file: 'actors/leader/controllers/namespace.ts', find: 'if (content.length === 0) return leave(namespace);',
      replace: 'if (content.length >= 0) return leave(namespace);',
    }],
    draw: { classes: ['crash', 'partition', 'runtime', 'containers'] },
  },
  {
    name: 'controllers-fight', area: 'controllers', oracle: 'silence',
    what: 'one controller takes away what another puts there, for ever',
    edits: [{
      file: 'actors/leader/controllers/replicaset.ts',
      find: `  if (!sameContent(set.status ?? {}, status)) {
    steps.push({ ops: [updateOp(resource, set, { ...set, status })] });`,
      replace: `  const foreignName = 'deployment.kubernetes.io/revision';
  const { [foreignName]: foreign, ...annotations } = set.metadata.annotations ?? {};
  if (foreign !== undefined || !sameContent(set.status ?? {}, status)) {
    const metadata = { ...set.metadata, annotations };
    steps.push({ ops: [updateOp(resource, set, { ...set, metadata, status })] });`,
    }],
    // Such a run is full of their writes.
    draw: { peers: 1, minutes: 0.5, classes: ['crash'] },
  },
];

const decisions: readonly Mutant[] = [
  {
    name: 'rollout-takes-all', area: 'controllers', oracle: 'rollout-as-told',
    what: 'a rollout takes away old pods whether or not new ones are there',
    edits: [{
      file: 'actors/leader/controllers/deployment/rolling.ts',
      find: 'const minAvailable = replicasOf(deployment) - boundsOf(deployment).maxUnavailable;',
      replace: 'const minAvailable = 0;',
    }],
    draw: { classes: ['runtime', 'crash'], chaosOnly: true },
  },
  {
    name: 'recreate-overlaps', area: 'controllers', oracle: 'rollout-as-told',
    what: 'Recreate starts the new version while pods of the old one are on their way out',
    edits: [{
      file: 'actors/leader/controllers/deployment/controller.ts', find: 'if (oldPodsRun(state, rollout)) return conclude',
      replace: 'if (oldSets.length < 0 && oldPodsRun(state, rollout)) return conclude',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'leaving-endpoint-ready', area: 'controllers', oracle: 'counted-as-is',
    what: 'a pod that is on its way out still gets new connections',
    edits: [{
      file: 'actors/leader/controllers/endpoints/endpointslice.ts', find: '(serving && !terminating)', replace: 'serving',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'leaving-pod-healthy', area: 'controllers', oracle: 'told-as-it-was',
    what: 'a disruption budget counts pods that are on their way out',
    edits: [{
      file: 'actors/leader/controllers/disruption.ts', find: 'isReady(pod) && !isTerminating(pod) && !awaited',
      replace: 'isReady(pod) && !awaited',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'orphans-collected', area: 'controllers', oracle: 'no-foreign-deletion',
    what: 'an owner that is to leave its dependents behind goes before it has let go of them',
    edits: [{
      file: 'actors/leader/controllers/garbage.ts',
      find: `  if (ops.length > 0) return { steps: [{ ops }] };
  const last = withoutFinalizer(resource, object, orphanFinalizer);`,
      replace: '  const last = withoutFinalizer(resource, object, orphanFinalizer);',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'rollout-said-done', area: 'controllers', oracle: 'releases-hold',
    what: 'a new version is said to be observed with the counts of the last one: a rollout is done before it '
      + 'has begun',
    edits: [{
      file: 'actors/leader/controllers/deployment/controller.ts',
      find: 'deployment.status : { ...deployment.status, conditions: progressing },',
      replace: 'deployment.status : { ...deployment.status, conditions: progressing,\n'
        + '      observedGeneration: deployment.metadata.generation ?? 0 },',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'missing-pods-not-missed', area: 'controllers', oracle: 'told-as-it-was',
    what: 'a budget\'s part is taken from the pods that are well: however few they are, one more may go',
    edits: [{
      file: 'actors/leader/controllers/disruption.ts', find: 'Math.max(0, expected.count - part)',
      replace: 'Math.max(0, pods.filter((pod) => isReady(pod) && !isTerminating(pod)).length - part)',
    }],
    draw: { classes: ['crash', 'runtime'], chaosOnly: true },
  },
  {
    name: 'one-owner-decides', area: 'controllers', oracle: 'no-foreign-deletion',
    what: 'what has two owners goes with the first',
    edits: [{
      file: 'actors/leader/controllers/garbage.ts', find: "  if (standings.includes('solid')) {",
      replace: "  if (standings.every((one) => one === 'solid')) {",
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
];

const kubelet: readonly Mutant[] = [
  {
    name: 'restart-uncordons', area: 'controllers', oracle: 'cordon-lasts',
    what: 'a kubelet that starts again opens its node, in the middle of a maintenance',
    edits: [
      {
        file: 'actors/agents/kubelet/registration.ts', find: 'const op = registrationOp(services, stored(), conditions(), gpus(), devices());',
        replace: 'const op = registrationOp(services, stored(), conditions(), gpus(), devices(), !registered);',
      },
      {
        file: 'actors/agents/kubelet/registration.ts',
        find: 'devices: DeviceInventory,\n): Op | null',
        replace: 'devices: DeviceInventory, isFirst = false): Op | null',
      },
      {
        file: 'actors/agents/kubelet/registration.ts', find: 'status: { ...stored.status, ...status },',
        replace: 'status: { ...stored.status, ...status },\n'
          + '    ...isFirst ? { spec: { ...stored.spec, unschedulable: false } } : {},',
      },
    ],
    draw: { classes: ['crash', 'crash-loop', 'power'], users: ['operator'], chaosOnly: true },
  },
  {
    name: 'on-failure-given-up', area: 'controllers', oracle: 'ends-as-told',
    what: 'a container that is to be restarted when it fails is not',
    edits: [{
      file: 'actors/agents/pod/restart-policy.ts', find: "case 'OnFailure':\n      return failed;",
      replace: "case 'OnFailure': return false;",
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'grace-cut-short', area: 'controllers', oracle: 'grace-is-given',
    what: 'the grace of a pod is counted from nothing: its containers are killed at once',
    edits: [{
      file: 'actors/agents/pod/container-context.ts', find: 'Math.max(leastMs, graceLeftMs(context))',
      replace: 'Math.min(0, leastMs)',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'init-not-awaited', area: 'controllers', oracle: 'init-first',
    what: 'an init container that was started is taken for done',
    edits: [{
      file: 'actors/agents/pod/container-order.ts',
      find: 'return view.finished && runInSandbox(group, container)?.fact.exitCode === 0;',
      replace: 'return runInSandbox(group, container) !== null;',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'ready-before-probe', area: 'controllers', oracle: 'ready-after-probes',
    what: 'a container is ready until its readiness probe fails',
    edits: [{
      file: 'actors/agents/pod/container-machine.ts', find: "initial: 'unready',",
      replace: "initial: 'ready',",
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'sidecar-stops-early', area: 'controllers', oracle: 'stops-in-order',
    what: 'sidecars are stopped together with the containers that need them',
    edits: [{
      file: 'actors/agents/pod/container-order.ts', find: 'order.waitsForTurn && isSidecar(pod, container);',
      replace: 'false;',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'no-back-off', area: 'controllers', oracle: 'backs-off',
    what: 'a container that ends at once is started at once, for ever',
    edits: [{
      file: 'actors/agents/pod/backoff.ts', find: 'doubling(restarts, firstMs',
      replace: 'doubling(Math.min(0, restarts), firstMs',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'two-containers-after-restart', area: 'controllers', oracle: 'one-live-container',
    what: 'a kubelet that starts again does not look at what runs already',
    edits: [{
      file: 'actors/agents/kubelet/kubelet.ts',
      find: 'for (const pod of found) run(pod, inventoryOf(pod.metadata.uid, result.list));',
      replace: 'for (const pod of found) run(pod, { sandboxes: [], containers: [] });',
    }],
    draw: { classes: ['crash', 'partition'], chaosOnly: true },
  },
  {
    name: 'restart-policy-ignored', area: 'controllers', oracle: 'never-restarted',
    what: 'a container that has ended runs again, whatever its pod\'s restart policy, while others go on',
    edits: [{
      file: 'actors/agents/pod/container-machine.ts', find: '=> container.restarts(context),',
      replace: '=> container.restarts(context) || context.deps.facts.pod.spec.containers.length > 1,',
    }],
    draw: { chaosOnly: true },
  },
  {
    name: 'terminated-pod-admitted', area: 'controllers', oracle: 'ended-stays-ended',
    what: 'a pod that the state has as ended is run again by a kubelet that finds nothing of it',
    edits: [{
      file: 'actors/agents/pod/facts.ts',
      find: "|| pod.status?.phase === 'Failed') context.finished = true;",
      replace: "&& pod.status?.phase === 'Failed') context.finished = true;",
    }],
    draw: { classes: ['crash', 'power', 'containers', 'partition'] },
  },
];

const work: readonly Mutant[] = [
  {
    name: 'old-address-kept', area: 'controllers', oracle: 'reported-as-is',
    what: 'a pod whose sandbox was made anew goes on reporting its first address',
    edits: [{
      file: 'actors/agents/pod/status.ts',
      find: "const podIP = sandbox?.fact.running === true ? sandbox.fact.ip : before.podIP ?? '';",
      replace: "const podIP = before.podIP ?? (sandbox?.fact.running === true ? sandbox.fact.ip : '');",
    }],
    draw: { classes: ['power', 'containers', 'runtime'], chaosOnly: true },
  },
  {
    name: 'own-variables-lose', area: 'controllers', oracle: 'environment-as-told',
    what: 'a value from a ConfigMap wins over the one that the container sets itself',
    edits: [{
      file: 'actors/agents/pod/env.ts',
      find: 'addFromSources(own, container, place) ?? addOwn(own, container, place, services);',
      replace: 'addOwn(own, container, place, services) ?? addFromSources(own, container, place);',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'evicted-by-force', area: 'controllers', oracle: 'goes-after-its-containers',
    what: 'a pod that has to go for a taint is deleted by force: its program runs on behind the partition',
    edits: [{
      file: 'actors/leader/node/eviction.ts', find: 'const op = deletion(resources.pods, leaving, { nowWallMs });',
      replace: 'const op = deletion(resources.pods, leaving, { nowWallMs, graceSeconds: 0 });',
    }],
    draw: { classes: ['partition', 'cut-leader', 'runtime'], chaosOnly: true },
  },
  {
    name: 'end-cleared-away', area: 'controllers', oracle: 'kept-as-told',
    what: 'what a pod leaves on its machine is removed as it ends: nobody can read its logs any more',
    edits: [{
      file: 'actors/agents/pod/cleanup.ts', find: "callsFor(\n    'stop-sandbox',",
      replace: "callsFor('remove-sandbox',",
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'waiting-job-forgotten', area: 'controllers', oracle: 'one-job-at-a-time',
    what: 'a CronJob takes a Job for done that has no pod just now, for it backs off, and begins the next',
    edits: [{
      file: 'actors/leader/controllers/cronjob/controller.ts', find: '    else if (end === null) active.push(one);',
      replace: '    else if (end === null && (!job.status?.startTime || job.status.active)) '
        + 'active.push(one);',
    }, {
      file: 'actors/leader/controllers/cronjob/controller.ts', find: 'condition: ${end.type}`;',
      replace: 'condition: ${end?.type}`;',
    }],
    draw: { minutes: 6, classes: ['links'], chaosOnly: true },
  },
];

export const controllerMutants: readonly Mutant[] = [...controllers, ...decisions, ...kubelet, ...work];
