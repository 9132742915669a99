// Links each change of a node, a workload or a pod to the change, fault or manifest that caused it. The links come
// from what Kubernetes itself records: owners, field managers, conditions and nominated nodes.

import { sameContent } from '../../../../cluster/canonical.ts';
import { conditionOf, isReady, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../../../cluster/objects/records/applications/outages.ts';
import type { KubeObject, Node, Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Manifest } from '../../file/manifests.ts';
import { applicationId, measuredWorkloadOf, podsOf } from '../applications.ts';
import type { Workload } from '../applications.ts';
import type { AnyCluster, Setback } from '../any-cluster.ts';
import { displayName } from '../result.ts';
import { createNotes } from './story.ts';
import type { Happening, Note } from './story.ts';
import { createTriggers, peers } from './triggers.ts';
import type { Triggers } from './triggers.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { hookEventsOf, idOf, rollingKinds } from '../../file/surroundings/objects.ts';
import type { Identity } from '../../file/surroundings/objects.ts';

export interface Causes {
  readonly note: Note;
  of(pod: Pod): PodHistory | undefined;
  /** The last write to this object that wasn't one to its status. */
  lastWrite(object: Identity): Happening | undefined;
  /** Returns the write that deleted the application with this uid. */
  deletionOf(uid: string | undefined): Happening | undefined;
  /** The fault that is in force on this node. */
  faultOn(node: string | undefined): Happening | undefined;
  /** The pause or the cut that is in force on this pod. */
  faultOnPod(pod: Pod): Happening | undefined;
  /** Those so far, the set-up's included, with what led to each. */
  readonly setbacks: readonly (Setback & {
    atMs: number;
    isFromSetUp: boolean;
    ends: readonly (Happening | undefined)[];
  })[];
  readonly triggers: Pick<Triggers, 'last' | 'on'>;
}

/** It outlives its pod for whoever holds on to it. */
export interface PodHistory {
  readonly created: Happening;
  /** The uid of the pod's application, stored here because the application may be deleted first. */
  readonly application: string | undefined;
  last: Happening;
  /** A fault or a shortage of memory that is about to end it, or one of its containers. */
  blow?: Happening | undefined;
  /** That it counted as ready before it served. */
  premature?: Happening;
}

const nameOf = ({ metadata: { namespace = 'default', name = '' } }: Identity): string =>
  displayName({ namespace, name });
const priorityOf = ({ spec }: Pod): number => spec.priority ?? 0;

/** Must be started before anything else listens to the cluster, so that others find each change explained. */
export function traceCauses(cluster: AnyCluster): Causes {
  const { events } = cluster;
  const note = createNotes(cluster.nowMs);
  const pods = new Map<string, PodHistory>();
  const writes = new Map<string, Happening>();
  /** Objects that the scenario has asked to write, until that is committed. */
  const asked = new Set<string>();
  /** By the name of a node, or the uid of a pod. */
  const faults = new Map<string, Happening[]>(),
    nodeNews = new Map<string, Happening>();
  /** By the uid of their controller: pods that have gone, and await a replacement. */
  const vacancies = new Map<string, { pod: Pod; history: PodHistory }[]>();
  /** By application: the last of its pods' troubles. */
  const troubles = new Map<string, Happening>();
  /** The write that deleted each workload, by the workload's uid. */
  const deletions = new Map<string | undefined, Happening>();
  const triggers = createTriggers();
  let removing: string | undefined;

  const faultOn = (node = ''): Happening | undefined => faults.get(node)?.at(-1);
  const faultOnPod = ({ metadata }: Pod): Happening | undefined => faultOn(metadata.uid);
  const nodeCause = (node = ''): Happening | undefined =>
    [nodeNews.get(node), faultOn(node)].reduce((a, b) => ((b?.number ?? 0) > (a?.number ?? 0) ? b : a));

  function ownerCause(pod: Pod): Happening | undefined {
    const { kind = 'Pod', name = pod.metadata.name } = controllerOf(pod) ?? {};
    const owner = measuredWorkloadOf(cluster.state(), pod) ?? { kind, metadata: { ...pod.metadata, name } };
    return writes.get(idOf(owner));
  }

  const applicationIds = (those: readonly Pod[]): string[] => [
    ...new Set(those.flatMap((pod) => measuredWorkloadOf(cluster.state(), pod) ?? []).map(applicationId)),
  ];

  /** What may have changed its load: whatever the scenario did along the paths of the clients that reach it. */
  function loadCauses(object: KubeObject): Happening[] {
    const id = applicationId(measuredWorkloadOf(cluster.state(), object) ?? object);
    return triggers.on([...cluster.paths.values()].flatMap((path) => (path.has(id) ? [...path] : [])));
  }

  /** Why a controller took the pod for replaced, if its successor doesn't serve yet. */
  function prematureSuccessor(pod: Pod): Happening | undefined {
    const application = measuredWorkloadOf(cluster.state(), pod);
    for (const other of application === null ? [] : podsOf(cluster.state(), application)) {
      const history = pods.get(other.metadata.uid);
      const isNew = history !== undefined && history.last === history.created;
      if (!isNew || !isActive(other) || !isReady(other) || cluster.programs.isServing(other)) continue;
      const text = `${nameOf(other)} counts as ready while it starts up, because it has no readiness probe`;
      return (history.premature ??= note(text, [history.created], 'other', 'no-readiness-probe'));
    }
    return undefined;
  }

  function befall(pod: Pod, ...happening: Parameters<Note>): void {
    const history = pods.get(pod.metadata.uid),
      application = measuredWorkloadOf(cluster.state(), pod);
    if (history === undefined) return;
    history.last = note(...happening);
    if (application !== null) troubles.set(applicationId(application), history.last);
  }

  function podCreated(pod: Pod): void {
    const owner = controllerOf(pod),
      before = vacancies.get(owner?.uid ?? '')?.shift();
    const { priorityClassName: name = '' } = pod.spec as { priorityClassName?: string };
    const isRanked = name !== '' && priorityOf(pod) !== (before === undefined ? 0 : priorityOf(before.pod));
    const text = [
      owner === null ? `pod ${nameOf(pod)} is created` : `${owner.kind} ${owner.name} creates pod ${nameOf(pod)}`,
      before === undefined ? '' : ` to replace ${before.pod.metadata.name}`,
      isRanked ? `, with priority ${priorityOf(pod)} from the class ${name}` : '',
    ].join('');
    const rank = isRanked ? writes.get(idOf({ kind: 'PriorityClass', metadata: { name } })) : undefined;
    const created = note(text, [before?.history.last ?? ownerCause(pod), rank]);
    pods.set(pod.metadata.uid, {
      created,
      last: created,
      application: measuredWorkloadOf(cluster.state(), pod)?.metadata.uid,
    });
  }

  function podLeft(pod: Pod, history: PodHistory, changes: readonly Change[]): void {
    const { nodeName: node } = pod.spec,
      name = nameOf(pod);
    const { reason = pod.status?.reason, message = pod.status?.message } =
      conditionOf(pod.status?.conditions, 'DisruptionTarget') ?? {};
    if (reason === 'PreemptionByScheduler') {
      const winner = changes
        .map(({ object }) => object as Pod)
        .find(({ status }) => status?.nominatedNodeName === node);
      const who = winner === undefined ? 'a more important pod' : `${nameOf(winner)} (priority ${priorityOf(winner)})`;
      const cause = pods.get(winner?.metadata.uid ?? '')?.created;
      befall(pod, `${who} preempts ${name} (priority ${priorityOf(pod)}) on ${node}`, [cause], 'loss', 'preempted');
    } else if (reason === 'EvictionByEvictionAPI') {
      befall(pod, `${name} is evicted from ${node}`, [faultOn(node)], 'loss', 'evicted');
    } else if (reason !== undefined) {
      const kind = cluster.offline.has(node ?? '') ? 'victim' : 'loss';
      befall(pod, `${name} is evicted from ${node}: ${message ?? reason}`, [history.blow ?? nodeCause(node)], kind);
    } else if (history.blow?.kind === 'fault') {
      befall(pod, `${name} is deleted`, [history.blow], 'victim');
    } else if (deletions.has(history.application)) {
      return befall(pod, `${name} is deleted with its owner`, [deletions.get(history.application)], 'loss');
    } else {
      // Its owner wanted that, so it leaves no vacancy.
      return befall(
        pod,
        `${name} ${pod.status?.phase === 'Failed' ? 'fails' : 'is removed by its controller'}`,
        [ownerCause(pod), prematureSuccessor(pod)],
        'loss',
        pod.status?.phase === 'Failed' ? undefined : 'rollout-strategy',
      );
    }
    leaveVacancy(pod, history);
  }

  function leaveVacancy(pod: Pod, history: PodHistory): void {
    const owner = controllerOf(pod)?.uid ?? '';
    vacancies.set(owner, [...(vacancies.get(owner) ?? []), { pod, history }].slice(-scenarioLimits.vacanciesMax));
  }

  function podChanged({ type, object, previous }: Change, changes: readonly Change[]): void {
    const pod = object as Pod,
      before = (previous ?? pod) as Pod;
    if (type === 'ADDED') podCreated(pod);
    const history = pods.get(pod.metadata.uid);
    if (history === undefined) return;
    const scheduled = conditionOf(pod.status?.conditions, 'PodScheduled');
    if (isActive(before) && (type === 'DELETED' || !isActive(pod))) {
      if (!isReplaced(before)) podLeft(pod, history, changes);
    } else if (isReplaced(pod) && !isReplaced(before)) {
      const node = pod.spec.nodeName;
      befall(pod, `${nameOf(pod)} is to be replaced, because ${node} is unreachable`, [nodeCause(node)], 'victim');
      leaveVacancy(pod, history);
    } else if (
      scheduled?.status === 'False' &&
      conditionOf(before.status?.conditions, 'PodScheduled')?.status !== 'False'
    ) {
      // One that preempts will have its place in a moment.
      if (pod.status?.nominatedNodeName === undefined)
        befall(pod, `${nameOf(pod)} finds no node: ${scheduled.message}`, [history.last]);
    } else if (isActive(pod) && isReady(before) && !isReady(pod) && cluster.programs.isServing(pod)) {
      const fault = faultOn(pod.spec.nodeName);
      if (fault !== undefined)
        befall(pod, `${nameOf(pod)} is marked as not ready`, [nodeCause(pod.spec.nodeName)], 'victim');
      else if (faultOnPod(pod)) befall(pod, `${nameOf(pod)} fails its readiness probe`, [faultOnPod(pod)], 'victim');
      else befall(pod, `${nameOf(pod)} fails its readiness probe`, [history.created, ...loadCauses(pod)], 'loss');
    }
    if (type === 'DELETED') pods.delete(pod.metadata.uid);
  }

  function containerEnded(pod: Pod, { name, exitCode, oomKilled }: ContainerFact): void {
    const history = pods.get(pod.metadata.uid),
      spec = pod.spec.containers.find((each) => each.name === name);
    if (history === undefined || !isActive(pod) || (exitCode === 0 && spec === undefined)) return;
    const { blow = cluster.offline.has(pod.spec.nodeName ?? '') ? faultOn(pod.spec.nodeName) : undefined } = history;
    const subject = pod.spec.containers.length === 1 && spec !== undefined ? nameOf(pod) : `${name} in ${nameOf(pod)}`;
    history.blow = undefined;
    if (blow?.kind === 'fault') return befall(pod, `${subject} stops`, [blow], 'victim');
    if (oomKilled) return befall(pod, `${subject} is killed for lack of memory`, [blow ?? history.last], 'loss');
    // The kubelet stops a pod's containers before it reports the eviction.
    const node = pod.spec.nodeName ?? '';
    const shortage = cluster.hosts.shortageAt(pod);
    if (exitCode > 128 && shortage !== undefined)
      return befall(pod, `${subject} is stopped while ${node} is short of ${shortage}`, [nodeCause(node)], 'loss');
    const isProbed = exitCode > 128 && (spec?.livenessProbe ?? spec?.startupProbe) !== undefined;
    const what = isProbed ? 'is stopped after failing its probe' : `exits with code ${exitCode}`;
    const earlier = [history.last, faultOn(node), faultOnPod(pod), ...(isProbed ? loadCauses(pod) : [])];
    befall(pod, `${subject} ${what}`, earlier, 'loss', isProbed ? 'probe-kills' : undefined);
  }

  function nodeChanged(node: Node, before: Node): void {
    const { name } = node.metadata;
    const isShort = ({ status }: Node): boolean => conditionOf(status?.conditions, 'MemoryPressure')?.status === 'True';
    if (isReadyNode(before) && !isReadyNode(node))
      nodeNews.set(name, note(`${name} is marked NotReady`, [faultOn(name)]));
    else if (!isShort(before) && isShort(node))
      nodeNews.set(name, note(`${name} reports MemoryPressure`, [nodeCause(name)]));
  }

  /** A workload that the scenario didn't write was changed by an autoscaler or by a user's controller. */
  function workloadChanged(workload: Workload, before: Workload, changes: readonly Change[]): void {
    const scaler = changes.find(({ object }) => object.kind === 'HorizontalPodAutoscaler')?.object;
    const who = scaler === undefined ? writerOf(workload) : `the autoscaler ${scaler.metadata.name}`;
    const [from, to] = [before.spec.replicas, workload.spec.replicas];
    const what = from === to ? `changes ${nameOf(workload)}` : `scales ${nameOf(workload)} from ${from} to ${to}`;
    const because = scaler && [
      writes.get(idOf(scaler)),
      troubles.get(applicationId(workload)),
      ...loadCauses(workload),
    ];
    writes.set(idOf(workload), note(`${who} ${what}`, [writes.get(idOf(workload)), ...(because ?? [])]));
    vacancies.clear();
  }

  function noteDeletion(workload: KubeObject): void {
    const write = writes.get(idOf(workload));
    if (write !== undefined) deletions.set(workload.metadata.uid, write);
  }

  events.on('write', ({ object, locate }, verb) => {
    const verbs = { apply: 'applies', create: 'creates', patch: 'patches', delete: 'deletes' };
    const [place] = locate([]).split(': ');
    const isRollout =
      verb === 'patch' && 'shoal.dev/rollout' in fieldsOf(at(object, 'spec.template.metadata.annotations'));
    const isHook = (each: Manifest): boolean =>
      idOf(each.object) === idOf(object) && hookEventsOf(each.object).length > 0;
    const write = note(
      isRollout
        ? `a rollout of ${object.kind} ${nameOf(object)} begins`
        : `${place === 'scenario' ? 'the scenario' : place} ${verbs[verb]} ${object.kind} ${nameOf(object)}`,
      [],
      'other',
      verb === 'delete' && cluster.release.some(isHook) ? 'hook-recreated' : undefined,
    );
    triggers.add(write, [idOf(object)]);
    writes.set(idOf(object), write);
    asked.add(idOf(object));
  });
  const setbacks: Causes['setbacks'][number][] = [];
  events.on('setback', (setback) => {
    const own = (setback.pods ?? []).flatMap(({ metadata, spec }) => [
      pods.get(metadata.uid)?.last,
      faultOn(spec.nodeName),
    ]);
    if (setbacks.length < scenarioLimits.symptomsMax)
      setbacks.push({
        ...setback,
        atMs: cluster.nowMs(),
        isFromSetUp: !cluster.isSetUp,
        ends: [writes.get(idOf(setback.object)), ...own],
      });
  });
  events.on('removal', (node) => (removing = node));
  events.on('fault', (nodes, phase, action, _willEnd, detail) => {
    const target = detail?.how ? `${detail.target} (${detail.how})` : (detail?.target ?? nodes.join(', '));
    const what = removing === undefined ? `fault: ${action} ${target}` : `the scenario drains and removes ${removing}`;
    const fault = note(what, [], 'fault');
    removing = undefined;
    const hit =
      detail?.pods ??
      list<Pod>(cluster.state(), resources.pods).filter(({ spec }) => nodes.includes(spec.nodeName ?? ''));
    const subjects = [
      ...applicationIds(hit),
      ...nodes.map((node) => `node ${node}`),
      ...(nodes.length > 0 && action !== 'drain' ? [peers] : []),
      ...(detail?.by?.podTraffic ? [...cluster.paths.keys()].map((client) => `client ${client}`) : []),
    ];
    if (phase === 'begin') triggers.add(fault, subjects, true);
    else triggers.end(fault);
    const uids = action === 'degrade' ? [] : (detail?.pods ?? []).map(({ metadata }) => metadata.uid);
    for (const key of [...nodes, ...uids]) {
      const others = faults.get(key) ?? [];
      const ended = others.findIndex(({ text }) => text === fault.text);
      faults.set(key, phase === 'begin' ? [...others, fault] : others.toSpliced(ended, 1));
    }
  });
  events.on('podFault', (pod, action) => {
    const history = pods.get(pod.metadata.uid);
    const fault = note(`fault: ${action} pod ${nameOf(pod)}`, [], 'fault');
    triggers.add(fault, applicationIds([pod]));
    if (history !== undefined) history.blow = fault;
  });
  events.on('load', (client, perSecond) => {
    const rise = note(`client ${client} rises to ${perSecond.toLocaleString('en-US')} requests a second`, []);
    triggers.add(rise, [`client ${client}`]);
  });
  events.on('memory', (text, hog, victim, isLoaded) => {
    const shortage = note(text, [pods.get(hog.metadata.uid)?.last, ...(isLoaded ? loadCauses(hog) : [])]);
    const history = pods.get(victim?.metadata.uid ?? '');
    if (history === undefined) nodeNews.set(hog.spec.nodeName ?? '', shortage);
    else history.blow = shortage;
  });
  events.on('containerEnded', containerEnded);
  events.on('commit', (changes) => {
    for (const change of changes) {
      const { type, object, previous } = change;
      const isWrite = previous === null || type === 'DELETED' || !sameContent(specOf(object), specOf(previous));
      if (type === 'DELETED' && asked.has(idOf(object)) && rollingKinds.includes(object.kind)) noteDeletion(object);
      if (object.kind === 'Pod') podChanged(change, changes);
      else if (object.kind === 'Node' && previous !== null) nodeChanged(object as Node, previous as Node);
      if (!isWrite || asked.delete(idOf(object)) || previous === null || type === 'DELETED') continue;
      if (object.kind !== 'Pod' && measuredWorkloadOf(cluster.state(), object) === object)
        workloadChanged(object as Workload, previous as Workload, changes);
    }
  });
  return {
    note,
    setbacks,
    faultOn,
    faultOnPod,
    deletionOf: (uid) => deletions.get(uid),
    of: (pod) => pods.get(pod.metadata.uid),
    lastWrite: (object) => writes.get(idOf(object)),
    triggers,
  };
}

const specOf = (object: KubeObject): unknown => (object as Workload).spec;

/** The field manager that wrote last, other than to the status. */
export function writerOf({ metadata }: KubeObject): string {
  const entries = (metadata.managedFields ?? []) as readonly {
    manager?: string;
    time?: string;
    subresource?: string;
  }[];
  const last = entries
    .filter(({ subresource }) => subresource !== 'status')
    .reduce<(typeof entries)[number]>((a, b) => ((b.time ?? '') >= (a.time ?? '') ? b : a), {});
  return last.manager ?? 'a controller';
}
