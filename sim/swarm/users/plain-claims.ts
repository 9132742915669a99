// The data on the claims of all users but `keeper` and `archivist`: local directories, NFS shares and CSI disks. Each
// container that starts on a claim adds one to a counter there. After the faults, a pod must find the right count.

import { storage } from '../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import { createRandom, hash32 } from '../../../cluster/random.ts';
import type { Audit, SimNode } from '../../world/check/audits/audit.ts';
import { claimNamesOf } from '../../world/check/audits/claims.ts';
import type { ExcuseName } from '../../world/check/excuses.ts';
import { isDeleting, nameOf, podOf } from '../../world/check/facts/objects.ts';
import { isOver } from '../../world/check/facts/phases.ts';
import { viewOfState } from '../../world/check/facts/view.ts';
import type { World } from '../../world/world.ts';
import { createUserClient } from './client.ts';
import { post, remove } from './project.ts';
import { blockNamespaces, readerOf } from './read-back.ts';

const oracle = 'data-reads-back';
/** The part of a mount's source that is the same on every node, if the volume is on a server. */
const onServer = /^\/nfs\/.*|^\/host\/csi\/[^/]+\/[^/]+/;

interface Mount {
  readonly claim: KubeObject;
  readonly node: SimNode;
  readonly directory: string;
  readonly readOnly: boolean;
}

export interface PlainClaims extends Audit {
  isRead(namespace: string): boolean;
}

export function followPlainClaims(world: World): PlainClaims {
  const { plan, heap } = world;
  const view = viewOfState(world.checker.history.state);
  const client = createUserClient(world, 'plain-claims', createRandom(hash32(plan.seed, 0x706c6169)));
  const servers = new Map<string, string | null>();
  /** By pod uid. */
  const mounts = new Map<string, readonly Mount[]>();
  /** By claim uid: the last write, until it has been read back. */
  const unread = new Map<string, Mount & { readonly count: number }>();
  const readers = new Set<string>();

  /** Null while the volume's disk is missing. */
  function counterOf({ claim, node, directory }: Mount): { read(): number; add(): void } | null {
    const shared = onServer.exec(directory)?.[0];
    const files = shared === undefined ? node.storage.files : servers;
    if (shared === undefined && !files.has(directory)) return null;
    const path = `${shared ?? directory}/${claim.metadata.uid}`;
    const read = (): number => Number(files.get(path) ?? 0);
    return { read, add: () => void files.set(path, `${read() + 1}`) };
  }

  function lossOf({ claim, node, directory }: Mount): ExcuseName | null {
    if (!onServer.test(directory) && node.isGone) return 'local-volume-lost';
    const lost = world.machines.flatMap((machine) => (machine.lost ? machine.name : []));
    const isHeld = view
      .list<Pod>(resources.pods, claim.metadata.namespace)
      .some((pod) => lost.includes(pod.spec.nodeName ?? '') && claimNamesOf(pod).includes(nameOf(claim)));
    if (isHeld) return 'pod-on-lost-node';
    const isAttached = lost.some((name) => world.equipment.csi?.isAttached(nameOf(claim), name));
    return isAttached ? 'disk-on-lost-node' : null;
  }

  /** Reads through a pod that runs on the claim, or asks for one. Returns whether the claim is done with. */
  function read(written: Mount & { readonly count: number }, running: readonly Mount[]): boolean {
    const { uid, namespace, name } = written.claim.metadata;
    const claim = view.get(storage.claims, namespace, name);
    if (claim?.metadata.uid !== uid || isDeleting(claim)) return true;
    const mount = running.find((each) => each.claim.metadata.uid === uid);
    const loss = lossOf(written);
    if (mount !== undefined) {
      const found = counterOf(mount)?.read() ?? 0;
      const what = `claim ${namespace}/${name} holds ${found} of ${written.count} writes on ${mount.node.name}`;
      if (found === written.count) client.mark('volume-read-back');
      else world.report(oracle, what, loss === 'local-volume-lost' && loss);
    } else if (loss !== null) world.excuse(loss);
    else if (view.get(resources.pods, namespace, `read-${name}`) === null) {
      readers.add(`${namespace}/read-${name}`);
      client.call(post(`/api/v1/namespaces/${namespace}/pods`, readerOf(name)), () => {});
    }
    return mount !== undefined || loss !== null;
  }

  function round(): void {
    const running = world.machines
      .flatMap(({ host, lost }) => (lost ? [] : host.inspect().containers))
      .flatMap(({ pod, state }) => (state === 'running' && mounts.get(pod.uid)) || []);
    for (const [uid, written] of unread) if (read(written, running)) unread.delete(uid);
    const needed = [...unread.values()].map(({ claim }) => `${claim.metadata.namespace}/read-${nameOf(claim)}`);
    for (const reader of readers) {
      const [namespace, name] = reader.split('/');
      const pod = view.get<Pod>(resources.pods, namespace, name);
      if (pod !== null && !isDeleting(pod) && (isOver(pod) || !needed.includes(reader)))
        client.call(remove(`/api/v1/namespaces/${namespace}/pods/${name}`), () => {});
    }
    if (readers.size > 0 || unread.size > 0) client.later(1_000, round);
  }
  heap.at(plan.healMs + 10_000, round);

  return {
    isRead: (namespace) => !unread.values().some(({ claim }) => claim.metadata.namespace === namespace),
    runtimeCall(node, call) {
      if (call.call !== 'create-container' || blockNamespaces.includes(call.container.pod.namespace)) return;
      const { uid } = call.container.pod;
      if (!mounts.get(uid)?.length) mounts.set(uid, mountsOf(node, call.container));
    },
    container(_, what, { pod }) {
      if (what !== 'started' || heap.nowMs() >= plan.healMs) return;
      for (const mount of mounts.get(pod.uid) ?? []) {
        const { uid } = mount.claim.metadata;
        const counter = counterOf(mount);
        if (mount.readOnly || counter === null) continue;
        counter.add();
        // The first write tells which machine the data is on.
        const { count, ...first } = unread.get(uid) ?? { ...mount, count: 0 };
        unread.set(uid, { ...first, count: count + 1 });
      }
    },
    unsettled() {
      const [first] = unread.values();
      return first ? { oracle, what: `claim ${nameOf(first.claim)} can't be mounted` } : null;
    },
  };
}

function mountsOf(node: SimNode, container: ContainerSpec): readonly Mount[] {
  const view = node.view();
  const pod = podOf(view, container.pod);
  if (view === null || pod === null) return [];
  const { volumeMounts = [] } = pod.spec.containers.find(({ name }) => name === container.name) ?? {};
  return volumeMounts.flatMap(({ name, mountPath, subPath, subPathExpr }) => {
    const volume = pod.spec.volumes?.find((each) => each.name === name);
    const claimName = volume?.ephemeral ? `${nameOf(pod)}-${name}` : volume?.persistentVolumeClaim?.claimName;
    const claim = view.get(storage.claims, pod.metadata.namespace, claimName);
    const mount = container.mounts?.find(({ target }) => target === mountPath);
    if (claim === null || mount === undefined) return [];
    // Simulated users' sub-paths are one level deep.
    const directory = subPath || subPathExpr ? mount.source.replace(/\/[^/]+$/, '') : mount.source;
    return { claim, node, directory, readOnly: mount.readOnly === true };
  });
}
