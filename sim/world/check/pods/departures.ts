// The oracle of how pods go: the object goes only once nothing of the pod runs any more. Whoever takes its
// place by name, or on a volume, counts on that. It is otherwise only where a client asks for no grace, or
// where the node is none any more: then nobody can say when it ends.
// Source: Kubernetes, "Pod Lifecycle", "Termination of Pods" and "Forced Pod termination".

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { PeerId } from '../../../../cluster/ids.ts';
import type { Change, Command } from '../../../../cluster/state/types.ts';
import type { ContainersOracle } from './containers.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { versionsSince } from '../facts/seen.ts';
import { isLeftByRestore } from './restores.ts';
import type { WorkersOracle } from '../workers.ts';

export interface DeparturesOracle {
  /** `seen`: up to which revision the leader's actors had seen everything; null: no command of theirs. */
  applied(command: Command, seen: number | null, changes: readonly Change[]): void;
}

const isOutOfService = ({ spec }: Node): boolean =>
  spec?.taints?.some(({ key }) => key === 'node.kubernetes.io/out-of-service') ?? false;

export function createDeparturesOracle(
  report: Report, containers: Pick<ContainersOracle, 'homeOf'>, nameOf: (peer: PeerId) => string,
  history: Pick<History, 'objectAt' | 'after'>, askedFor: WorkersOracle['askedFor'] = () => false,
): DeparturesOracle {
  /** Said by the pod's own kubelet. It need not have seen the newest version; a client has. */
  const isFarewell = ({ id, ops: [op] }: Command, { spec }: Pod): boolean =>
    op?.op === 'delete' && op.expect?.revision === undefined && (nameOf(id.origin) === spec.nodeName || askedFor(spec.nodeName ?? '', op.key));

  return {
    applied(command, seen, changes) {
      for (const { type, key, object, previous, revision } of changes) {
        if (previous === null || splitKey(key).resource !== resources.pods) continue;
        const pod = previous as Pod, { nodeName = '', terminationGracePeriodSeconds: own } = pod.spec;
        // With finalizers the object stays for a while, but nobody waits for the containers any more.
        const isLet = type === 'DELETED' || object.metadata.deletionGracePeriodSeconds === 0;
        // Somebody forced it before, or it asks for no time itself.
        if (!isLet || pod.metadata.deletionGracePeriodSeconds === 0 || own === 0) continue;
        const home = containers.homeOf(pod.metadata.uid);
        if (home === null || (seen === null && !isFarewell(command, pod))) continue;
        const nodes = versionsSince(history, objectKey(resources.nodes, '', nodeName), seen ?? revision);
        if (nodes.some((node) => node === null || isOutOfService(node))) continue;
        report('goes-after-its-containers', `${key} (${pod.metadata.uid}) was removed at revision ${revision} while `
          + `its containers were still running on ${home}`, isLeftByRestore(history, pod, revision) && 'restored-without-node');
      }
    },
  };
}
