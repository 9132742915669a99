// Checks pod statuses and stop calls against the probes and hooks that really ran on the simulated nodes.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { Handler } from '../../../../cluster/objects/lifecycle-types.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Container, ContainerStatus, Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact, RuntimeCall } from '../../../../cluster/ports.ts';
import type { ProbeRequest, ProbeResult } from '../../../../cluster/ports/probes.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Observed } from '../../ports/containers.ts';
import type { Note } from '../../ports/trace.ts';
import type { Report } from '../oracle.ts';

export interface ProbesOracle {
  /** Called with a null result when the action begins, and again with its result. */
  probed(request: ProbeRequest, result: ProbeResult | null): void;
  happened(what: Observed, container: ContainerFact): void;
  applied(changes: readonly Change[]): void;
  noted(note: Note): void;
  /** `state`: as the calling kubelet knows it. */
  called(call: RuntimeCall, state: State): void;
}

/** A stop with no more grace than this means that the grace period ran out, which ends all waiting. */
const lastGraceMs = 2_000;

export function createProbesOracle(report: Report): ProbesOracle {
  /** Both hold `container ID/action`. */
  const begun = new Set<string>(),
    passed = new Set<string>();
  const running = new Map<string, ContainerFact>(),
    signalled = new Set<string>();
  /** A pod that is deleted while its actor keeps failing is swept up, in no order and without hooks. */
  const failedPods = new Set<unknown>(),
    sweptUids = new Set<unknown>();

  function checkStatus(key: string, pod: Pod, status: ContainerStatus): void {
    const { lifecycle, startupProbe, readinessProbe } = specOf(pod, status.name) ?? {};
    const id = idOf(status);
    const requires = (claim: 'started' | 'ready', what: string, handler: Handler | undefined): void => {
      if (status[claim] !== true || !lacks(passed, id, handler)) return;
      report('ready-after-probes', `${key} reports ${id} as ${claim}, although its ${what} has never succeeded`);
    };
    requires('started', 'postStart hook', lifecycle?.postStart);
    requires('started', 'startup probe', startupProbe);
    requires('ready', 'startup probe', startupProbe);
    requires('ready', 'readiness probe', readinessProbe);
  }

  function checkStop({ id, name }: ContainerFact, pod: Pod): void {
    const { metadata } = pod;
    if (sweptUids.has(metadata.uid) && failedPods.has(`pod ${metadata.namespace}/${metadata.name}`)) return;
    const spec = specOf(pod, name);
    // An HTTP hook is skipped if the pod has lost its address.
    const hook = spec?.lifecycle?.preStop;
    if (hook?.exec && lacks(begun, id, hook)) report('stops-in-order', `${id} got SIGTERM before its preStop hook ran`);
    if (spec?.restartPolicy !== 'Always' || pod.metadata.deletionTimestamp === undefined) return;
    const app = pod.status?.containerStatuses?.find((status) => status.state?.running && running.has(idOf(status)));
    if (app !== undefined) {
      report('stops-in-order', `sidecar ${id} got SIGTERM while container ${app.name} was still running`);
    }
  }

  return {
    probed({ container, action }, result) {
      const key = `${container}/${action.type === 'exec' ? action.command.join(' ') : action.port}`;
      begun.add(key);
      if (result?.outcome === 'success') passed.add(key);
    },
    happened(what, container) {
      signalled.delete(container.id);
      if (what === 'started') running.set(container.id, container);
      else running.delete(container.id);
    },
    applied(changes) {
      for (const { key, object } of changes) {
        if (splitKey(key).resource !== resources.pods) continue;
        const pod = object as Pod,
          { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
        for (const status of [...initContainerStatuses, ...containerStatuses]) checkStatus(key, pod, status);
      }
    },
    noted({ area, what, fields }) {
      if (area === 'supervisor' && what === 'failed') failedPods.add(fields['object']);
      if (area === 'kubelet' && what === 'orphan') sweptUids.add(fields['uid']);
    },
    called(call, state) {
      if (call.call !== 'stop-container' || signalled.has(call.id)) return;
      const fact = running.get(call.id);
      if (fact === undefined) return;
      signalled.add(call.id);
      const pod = get<Pod>(state, objectKey(resources.pods, fact.pod.namespace, fact.pod.name));
      if (pod?.metadata.uid === fact.pod.uid && call.graceMs > lastGraceMs) checkStop(fact, pod);
    },
  };
}

const idOf = ({ containerID = '' }: ContainerStatus): string => containerID.replace(/^.*:\/\//, '');

const specOf = ({ spec }: Pod, name: string): Container | undefined =>
  [...(spec.initContainers ?? []), ...spec.containers].find((container) => container.name === name);

/** Only handlers that reach the node as they are written can be recognised: no named ports, no variables. */
function lacks(seen: ReadonlySet<string>, id: string, handler: Handler | undefined): boolean {
  const command = handler?.exec?.command.join(' ');
  if (command !== undefined) return !command.includes('$') && !seen.has(`${id}/${command}`);
  const port = (handler?.httpGet ?? handler?.tcpSocket ?? handler?.grpc)?.port;
  return typeof port === 'number' && !seen.has(`${id}/${port}`);
}
