// The oracle of DESIGN.md's "one writer per field": spec by the API, placement by the scheduler, status by
// the node that runs the pod, or by the controllers; and that of generations, which count the changes of a
// spec. Judged from the committed history: each change says what it changed, its command who made it: a fence
// means the leader's actors, none means a peer for itself or for a client.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Node, Pod } from '../../../../cluster/objects/types.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { PeerId, ResourceName } from '../../../../cluster/ids.ts';
import type { Change, Command } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import type { WorkersOracle } from '../workers.ts';

export interface FieldsOracle {
  applied(command: Command, changes: readonly Change[]): void;
}

interface Changed { readonly spec: boolean; readonly status: boolean }
interface Parts { readonly spec?: unknown; readonly status?: unknown }

/** Kinds whose status is counted by a controller, and nobody else. */
const counted: readonly ResourceName[] = [resources.deployments, resources.replicaSets, resources.jobs];

export function createFieldsOracle(
  report: Report, nameOf: (peer: PeerId) => string, askedFor: WorkersOracle['askedFor'] = () => false,
): FieldsOracle {
  function checkPod(command: Command, change: Change, { spec, status }: Changed): void {
    const { key, revision, object, previous } = change;
    const pod = object as Pod, before = previous as Pod, binds = (before.spec.nodeName ?? '') === ''
      && (pod.spec.nodeName ?? '') !== '';
    const fenced = command.fence !== undefined, node = pod.spec.nodeName ?? '';
    if (spec && status && !binds) {
      return tell(key, revision, 'one write changed both spec and status, which have different writers');
    }
    if (spec && fenced && !binds) {
      return tell(key, revision, `a controller changed the pod's spec, which only the API may do`);
    }
    if (!status || fenced) return;
    const writer = nameOf(command.id.origin);
    if (writer !== node && !askedFor(node, key) && !sameContent(withoutTarget(before), withoutTarget(pod))) {
      tell(key, revision, `${writer} changed the pod's status, which only its own node may do; the pod is on `
        + `${node === '' ? 'no node' : node}`);
    }
  }

  function checkNode(command: Command, { key, revision, object }: Change, { spec, status }: Changed): void {
    if (command.fence !== undefined) return;
    const writer = nameOf(command.id.origin), { name } = (object as Node).metadata;
    if (spec && status) {
      return tell(key, revision, 'one write changed both spec and status, which have different writers');
    }
    if (status && writer !== name && !askedFor(name, key)) {
      tell(key, revision, `${writer} changed the status of node ${name}, which only that node may do`);
    }
  }

  function checkCounted(command: Command, { key, revision }: Change, { spec, status }: Changed): void {
    if (spec && status) {
      return tell(key, revision, 'one write changed both spec and status, which have different writers');
    }
    if (status && command.fence === undefined) {
      tell(key, revision, 'the status was changed without a fence, but only a controller on the leader may write it');
    }
  }

  /** The beginning of a deletion counts too. */
  function checkGeneration({ key, revision, object, previous }: Change, { spec }: Changed): void {
    const { generation: before, deletionTimestamp: went } = previous?.metadata ?? {};
    const { generation, deletionTimestamp } = object.metadata;
    if (before === undefined) return;
    const counts = spec || (went === undefined && deletionTimestamp !== undefined);
    if (generation === before + (counts ? 1 : 0)) return;
    report('generation-counts', `${key} went from generation ${before} to ${generation} at revision ${revision}; `
      + `expected ${before + Number(counts)}, since its spec ${counts ? 'changed' : 'did not change'}`);
  }

  function tell(key: string, revision: number, what: string): void {
    report('one-writer-per-field', `${key} at revision ${revision}: ${what}`);
  }

  return {
    applied(command, changes) {
      for (const change of changes) {
        const { type, object, previous } = change;
        if (type !== 'MODIFIED' || previous === null) continue;
        const { resource } = splitKey(change.key);
        const isPod = resource === resources.pods, isNode = resource === resources.nodes;
        if (!isPod && !isNode && !counted.includes(resource)) continue;
        const changed = changedIn(previous, object);
        if (isPod) checkPod(command, change, changed);
        else if (isNode) checkNode(command, change, changed);
        else {
          checkCounted(command, change, changed);
          checkGeneration(change, changed);
        }
      }
    },
  };
}

/** An eviction says in the status that the pod is to go, and a client sets a readiness gate, through whichever peer. */
function withoutTarget({ status }: Pod): Pod['status'] {
  const conditions = (status?.conditions ?? [])
    .filter(({ type }) => type !== 'DisruptionTarget' && !type.includes('/'));
  return { ...status, conditions };
}

/** Parts that are the very same object need no look. */
function changedIn(before: KubeObject & Parts, now: KubeObject & Parts): Changed {
  const differs = (a: unknown, b: unknown): boolean => a !== b && !sameContent(a ?? {}, b ?? {});
  return { spec: differs(before.spec, now.spec), status: differs(before.status, now.status) };
}
