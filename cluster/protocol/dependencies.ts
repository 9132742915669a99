// The route that lists what depends on a node. The status uses it, as do the commands that take a node out of service.
//
//     GET /shoal/v1/dependencies/NODE    → {items: Dependency[]}
//
// With `?with=NODE,NODE`, which names other nodes that leave at the same time, the response also lists the grants whose
// kubeconfig reaches only leaving nodes.

export const dependenciesPath = '/shoal/v1/dependencies';

/** Something that stops working, or is lost, without this node. */
export interface Dependency {
  readonly node: string;
  /**
   * - `vote`: the other voters are no quorum.
   * - `local-data`: it has the only copy of a local volume, or of an application's files outside any volume.
   * - `last-copy`: it has the last good copy of a replicated volume, or an up-to-date one while none is good.
   * - `min-copies`: a replicated volume would have too few copies for writes.
   * - `image`: no other node has an image.
   * - `address`: no other node answers for an address or a domain.
   * - `pod`: an application runs only there, and would not start elsewhere, or would seem to lose files.
   * - `grant`: a colleague's kubeconfig leads only there.
   */
  readonly kind: 'vote' | 'local-data' | 'last-copy' | 'min-copies' | 'image' | 'address' | 'pod' | 'grant';
  /** As in a problem: `cluster`, `claim/NAMESPACE/NAME`, `volume/NAME`, `deployment/NAMESPACE/NAME`, `grant/NAME`. */
  readonly subject: string;
  /** Set if only those who may list the pods of this namespace should see it. */
  readonly namespace?: string;
  /** For data in a volume: the PersistentVolume, and how many good copies the other nodes have. */
  readonly volume?: { readonly name: string; readonly copiesElsewhere: number };
  /** A sentence that names the subject and the node. */
  readonly message: string;
  /** A sentence with the command that ends the dependency. */
  readonly fix: string;
  /** The owner asked for it, so it raises no alarm. */
  readonly isChosen: boolean;
  /** The claim belongs to one replica of an application that has enough other replicas to serve without this node. */
  readonly hasReplicas?: true;
  /** The data is in a container's own files, so a reboot or a drain destroys it too. */
  readonly isLostOnStop?: true;
  /** For a pod whose measured memory fits on no other node: the shortfall on the node that comes closest. */
  readonly missingBytes?: number;
}

/** The total free memory on the remaining nodes after the worst single-node failure. */
export interface RoomLeft {
  readonly node: string;
  /** Negative if there would be a shortfall. */
  readonly memoryBytes: number;
}

/** Whether the applications and their data outlast the failure of any one node. */
export interface Survival {
  /** `unknown` means that nothing is known to fail, but some aspect of the applications couldn't be checked. */
  readonly verdict: 'yes' | 'no' | 'unknown';
  /** The first exceptions, with those that the owner chose last. Votes and grants are not among them. */
  readonly exceptions: readonly Dependency[];
  /**
   * The free memory after the worst single-node failure. Set if the cluster has memory estimates, and is small enough
   * to check.
   */
  readonly room?: RoomLeft;
  /** How many more there are. */
  readonly omitted: number;
  /** Each completes "Not checked: …". */
  readonly notChecked: readonly string[];
  /** What the owner has accepted with a witness, in whole sentences. */
  readonly caveats?: readonly string[];
  /** Whether the cluster survives the loss of any one zone. Set only if it has several zones. */
  readonly zones?: ZoneSurvival;
}

/** Like `Survival`, for the loss of any one zone. Unlike `Survival`, it doesn't check images and addresses. */
export interface ZoneSurvival extends Pick<Survival, 'verdict' | 'omitted'> {
  readonly exceptions: readonly ZoneLoss[];
}

export interface ZoneLoss extends Pick<Dependency, 'subject' | 'namespace' | 'message'> {
  readonly zone: string;
}

/** The cause given when an eviction is refused because the node holds a volume copy that no other node can take. */
export const noNodeForCopy = 'NoNodeForCopy';
/** The cause of every eviction that a volume or DNS holds up. Its message says why, and gives no advice for kubectl. */
export const nodeIsNeeded = 'NodeIsNeeded';
