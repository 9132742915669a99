// Gives volumes to the claims of pods that come from manifests or an incomplete dump. No storage driver runs here, so
// the provisioner's name decides how far a volume reaches, and an unknown one gets the worst case: a single node.

import {
  copiesAnnotation,
  minCopiesAnnotation,
  refusesCopies,
  replicatedClassName,
  replicatedProvisioner,
} from '../../../cluster/objects/kinds/replicated-class.ts';
import {
  classKey,
  claimKey,
  claimNamesOf,
  classNameOf,
  isClaimBound,
  isReservedFor,
  localProvisioner,
  noProvisioner,
  requestedSize,
  volumeFits,
  volumeKey,
} from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import type { ClaimTemplate } from '../../../cluster/objects/kinds/workloads.ts';
import { listAt } from '../../../cluster/objects/fields.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';
import {
  areStockClasses,
  asReplicatedClaim,
  copiesNeeded,
  isUndecided,
  needsNoCopies,
  takesAnyVolume,
  votersToReplicate,
} from '../../../cluster/state/volumes/default-replication.ts';
import { zoneLabel } from '../../scenario/file/nodes.ts';
import type { Platform } from '../../../sdk/rehearsal.ts';
import { unstored } from './placer.ts';
import type { Placer } from './placer.ts';
import { canReach } from './volumes.ts';
import { fileShares, networkDisks, zonalDisks } from '../../scenario/file/surroundings/storage.ts';

type Reach = 'its node' | 'its zone' | 'no node';

const defaultMarks = [
  'storageclass.kubernetes.io/is-default-class',
  'storageclass.beta.kubernetes.io/is-default-class',
];

export class Provisioner {
  /** One sentence for each class whose volumes were made up. */
  readonly assumptions = new Set<string>();
  readonly #placer: Placer;
  readonly #defaultClass: string;
  /** Whether a claim without a class may be replicated. Disks are assumed to have room. */
  readonly #replicatesByDefault: boolean;

  constructor(placer: Placer, platform: Platform) {
    const classes = [...placer.view.storage.classes.values()];
    this.#placer = placer;
    this.#defaultClass =
      classes.findLast(({ metadata }) => defaultMarks.some((mark) => metadata.annotations?.[mark] === 'true'))?.metadata
        .name ?? (platform === 'shoal' ? 'local' : 'default');
    this.#replicatesByDefault = platform === 'shoal' && this.#defaultClass === 'local' && canReplicate(placer.view);
  }

  /** Makes the pod's claims fit for scheduling. Returns the names of those whose volumes the input doesn't have. */
  prepare(pod: Pod, workload: KubeObject | undefined): string[] {
    const templates = listAt(workload, 'spec.volumeClaimTemplates') as ClaimTemplate[];
    const { claims, volumes } = this.#placer.view.storage,
      { namespace = '', name: podName } = pod.metadata;
    return claimNamesOf(pod).filter((name) => {
      const template = templates.find(({ metadata }) => `${metadata?.name}-${podName}` === name);
      const claim: PersistentVolumeClaim = claims.get(claimKey(namespace, name)) ?? {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata: { ...template?.metadata, ...unstored, namespace, name },
        spec: template?.spec ?? { accessModes: ['ReadWriteOnce'] },
      };
      const named = volumes.get(volumeKey(claim.spec.volumeName ?? ''));
      if (named === undefined) this.#await(this.#withDefaultReplication(claim, pod, workload ?? null));
      else if (!isClaimBound(claim)) this.#bind(claim, named);
      return named === undefined;
    });
  }

  /** Binds what is still unbound, now that the pod has a node. */
  provide(pod: Pod, node: Node): void {
    for (const name of claimNamesOf(pod)) {
      const claim = this.#placer.view.storage.claims.get(claimKey(pod.metadata.namespace, name));
      if (claim === undefined || isClaimBound(claim)) continue;
      this.#bind(
        claim,
        this.#candidates(claim).find((volume) => canReach(volume, node)) ?? this.#newVolume(claim, node),
      );
    }
  }

  #withDefaultReplication(claim: PersistentVolumeClaim, pod: Pod, workload: KubeObject | null): PersistentVolumeClaim {
    // A pod that has a node has a volume too, and nothing says that it is a replicated one.
    if (pod.spec.nodeName) return claim;
    const isOpen = isUndecided(claim) || (classNameOf(claim) === '' && claim.spec.storageClassName === undefined);
    if (!this.#replicatesByDefault || !isOpen || !takesAnyVolume(claim) || needsNoCopies(claim, pod, workload))
      return claim;
    const local = { ...claim, spec: { ...claim.spec, storageClassName: 'local' } };
    return this.#candidates(local).length > 0 ? claim : asReplicatedClaim(claim);
  }

  #candidates(claim: PersistentVolumeClaim): PersistentVolume[] {
    const fitting = [...this.#placer.view.storage.unbound.values()].filter((volume) => volumeFits(volume, claim));
    return fitting.sort((a, b) => Number(isReservedFor(b, claim)) - Number(isReservedFor(a, claim)));
  }

  /** Binds the claim to a volume that is there, or lets it wait for the scheduler's choice of a node. */
  #await(given: PersistentVolumeClaim): void {
    const { classes, volumes } = this.#placer.view.storage,
      { volumeName, ...spec } = given.spec;
    const hasClass = classNameOf(given) !== '' || spec.storageClassName === '';
    const className = hasClass ? classNameOf(given) : this.#defaultClass;
    const claim = {
      ...given,
      metadata: { ...given.metadata, annotations: {} },
      spec: { ...spec, storageClassName: className },
      status: {},
    };
    const known = classes.get(classKey(className));
    const [existing] = [...this.#candidates(claim), ...(known === undefined ? this.#candidates(given) : [])];
    if (existing !== undefined && known?.volumeBindingMode !== 'WaitForFirstConsumer')
      return this.#bind(claim, existing);
    const name = className || 'none',
      hasVolumes = [...volumes.values()].some((volume) => volume.metadata.uid !== '' && classNameOf(volume) === name);
    const provisioner = known?.provisioner ?? builtIn.get(name) ?? 'unknown';
    const waiting: StorageClass = {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { ...unstored, name },
      ...known,
      provisioner: provisioner === noProvisioner && !hasVolumes ? 'unknown' : provisioner,
      volumeBindingMode: 'WaitForFirstConsumer',
    };
    this.#placer.put(waiting);
    this.#placer.put({ ...claim, spec: { ...claim.spec, storageClassName: name } } as PersistentVolumeClaim);
  }

  #bind(claim: PersistentVolumeClaim, volume: PersistentVolume): void {
    const claimRef = { namespace: claim.metadata.namespace ?? '', name: claim.metadata.name };
    this.#placer.put({ ...volume, spec: { ...volume.spec, claimRef }, status: { phase: 'Bound' } } as PersistentVolume);
    this.#placer.put({
      ...claim,
      spec: { ...claim.spec, volumeName: volume.metadata.name },
      status: { phase: 'Bound' },
    } as PersistentVolumeClaim);
  }

  #newVolume(claim: PersistentVolumeClaim, { metadata: node }: Node): PersistentVolume {
    const className = classNameOf(claim),
      { accessModes = [] } = claim.spec;
    const { provisioner: driver = 'unknown', parameters: { copies, minCopies } = {} } =
      this.#placer.view.storage.classes.get(classKey(className)) ?? {};
    const annotations = {
      ...(copies && { [copiesAnnotation]: copies }),
      ...(minCopies && { [minCopiesAnnotation]: minCopies }),
    };
    const zone = node.labels?.[zoneLabel],
      name = `pvc-${claim.metadata.namespace}-${claim.metadata.name}`;
    const isBuiltIn = [...builtIn.values()].includes(driver);
    const isShared = fileShares.test(driver) || (!isBuiltIn && accessModes.some((mode) => mode.endsWith('Many')));
    const isDisk = !isShared && (zonalDisks.test(driver) || networkDisks.test(driver));
    let reach: Reach = isShared || isDisk ? 'no node' : 'its node';
    if (isDisk && zonalDisks.test(driver) && zone !== undefined) reach = 'its zone';
    if (!isBuiltIn) {
      this.assumptions.add(`Each volume of class ${className} is assumed to exist, and to be tied to ${reach}.`);
    }
    const term =
      reach === 'its zone'
        ? { matchExpressions: [{ key: zoneLabel, operator: 'In' as const, values: [zone ?? ''] }] }
        : { matchFields: [{ key: 'metadata.name', operator: 'In' as const, values: [node.name] }] };
    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { ...unstored, name, annotations },
      spec: {
        accessModes,
        capacity: { storage: requestedSize(claim) },
        storageClassName: className,
        ...((isDisk || driver === localProvisioner) && { csi: { driver, volumeHandle: name } }),
        ...(reach !== 'no node' && { nodeAffinity: { required: { nodeSelectorTerms: [term] } } }),
      },
    };
  }
}

/** A rehearsal doesn't tell workers from members, and takes every node to have the engine. */
function canReplicate({ nodes, storage: { classes } }: Placer['view']): boolean {
  const local = classes.get(classKey('local'));
  const replicated = classes.get(classKey(replicatedClassName));
  if (local !== undefined && replicated !== undefined && !areStockClasses(local, replicated)) return false;
  const servers = [...nodes.values()].filter(({ node }) => !isWitnessNode(node) && !refusesCopies(node)).length;
  return nodes.size >= votersToReplicate && servers >= copiesNeeded(servers === 2);
}

/** The provisioners of the classes that every Shoal cluster has. */
const builtIn = new Map([
  ['local', localProvisioner],
  [replicatedClassName, replicatedProvisioner],
]);

/** The objects, with the volumes and claims as the placer has them now. */
export function withStorageOf({ view: { storage } }: Placer, objects: readonly KubeObject[]): KubeObject[] {
  const others = objects.filter(({ kind }) => !kind.startsWith('PersistentVolume'));
  return [...others, ...storage.volumes.values(), ...storage.claims.values()];
}
