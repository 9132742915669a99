// What the parts of the translation share: their inputs, their findings, and the names and labels of objects.

import { createHash } from 'node:crypto';
import { canonicalText } from '../../../../cluster/canonical.ts';
import { levelOfFeature, levelSupports } from '../../../../cluster/features.ts';
import type { Feature } from '../../../../cluster/features.ts';
import type { FileOwner } from '../../../../cluster/objects/records/projects/file-owners.ts';
import { objectName } from '../../../../cluster/objects/records/projects/object-name.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import type { KnownConfig } from './deployed.ts';
import type { ComposeService, Project } from './project.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Guard } from '../../../../cluster/objects/network/site-middlewares.ts';
import type { LabelRoute } from './label-routes.ts';
import type { Usage } from './usage.ts';
import type { Original } from './copies.ts';

export type Manifest = ObjectInput & { readonly metadata: { readonly name: string } } & Readonly<
    Record<string, unknown>
  >;

/** What the translation knows beyond the project. */
export interface Surroundings {
  /** Set if the project is a restored copy. */
  readonly original?: Original | undefined;
  /** An external volume that the cluster lacks gets a claim, for an import to fill. */
  readonly createsExternal?: boolean;
  /** The image that a service's pods run. */
  imageOf(service: string): string;
  /** The project's folder. */
  readonly directory: string;
  /** Reads a file or folder on the user's computer, if it exists. A string says why it can't be copied, and what to do. */
  read(path: string, without?: readonly string[]): readonly LocalFile[] | string;
  variable(name: string): string | undefined;
  /** Where the file uses variables. Given only for a deployment, which records that. */
  readonly usage?: Usage | undefined;
  /** The project's claims that exist, by name. */
  readonly claims: ReadonlyMap<string, ExistingClaim>;
  /** The project's Services that exist, by name: whether each is headless, which can't change. */
  readonly headless: ReadonlyMap<string, boolean>;
  /** The objects must work on any Kubernetes, which ignores Shoal's annotations on Services. */
  readonly isPortable: boolean;
  /** The Ingress controller has port 80 of the nodes. */
  readonly ingressHasPort80: boolean;
  /** The class of new claims. Undefined for the cluster's default. */
  readonly className: string | undefined;
  /** Undefined if the image hasn't been read. */
  configOf?(service: string): KnownConfig | undefined;
  /** The images are yet to be read, so nothing is refused that their configuration may settle. */
  readonly isDraft?: boolean;
  /** The cluster's feature level. Undefined without a cluster. */
  readonly level?: number | undefined;
  /** Translates as release 0.4.0 did, for comparison with its running pods. Unnamed volumes stay in their containers. */
  readonly isOfRelease04?: boolean;
  /** The project's Deployments and Jobs, as `viewsOf` gives them. */
  readonly workloads?: readonly (KubeObject | Manifest)[];
  /** Some node has no pod network, so its peer relays connections. */
  readonly isRelayed?: boolean | undefined;
  readonly hasOneNode?: boolean;
  /** The node's /dev/dri and /dev/kfd files that belong to GPUs. Undefined if the node isn't known. */
  gpuFilesOn?(node: string): readonly string[] | undefined;
  readonly isPreview?: boolean | undefined;
  /** The objects are for a simulation, which has no ingress and no visitors, so Traefik's labels aren't read. */
  readonly isSimulated?: boolean;
  /** The objects are for a test template, whose services stay in place and run on through a partition. */
  readonly isAsUnderDocker?: boolean;
  /** The middlewares that an administrator has defined for all projects, with the guards in each. */
  readonly sharedMiddlewares?: Readonly<Record<string, readonly Guard[]>> | undefined;
  /** As Compose knows it. The translation gets the project under its namespace's name. */
  readonly projectName?: string | undefined;
  isFolder?(path: string): boolean;
  /** Whether this folder is to be a volume, whatever it holds. */
  asVolume?(path: string): boolean;
  /** The sources of bind mounts that the file spells as absolute paths. */
  readonly absolutePaths?: ReadonlySet<string>;
  /** The services of the profiles that are not active. */
  readonly otherServices?: Project['services'];
  /** What the user has said about folders, by their paths from the project's folder. */
  readonly answers?: ReadonlyMap<string, FolderKind>;
  /** The services restart anyway, so nothing is kept as an earlier release made it. */
  readonly renews?: boolean | undefined;
}

export type FolderKind = 'data' | 'config';

/** Whether the objects may rely on what Shoal adds to Kubernetes. */
export const mayUseShoal = ({ isPortable, isOfRelease04 }: Surroundings): boolean => !isPortable && !isOfRelease04;

export const needsShoal = 'this needs a Shoal cluster';

/** Whether the objects may rely on a feature that waits for the end of an upgrade. */
export const mayUse = (surroundings: Surroundings, feature: Feature): boolean =>
  mayUseShoal(surroundings) && levelSupports(surroundings.level ?? 0, feature);

export const lackOf = (feature: Feature): string => `${needsShoal} at feature level ${levelOfFeature(feature)}`;

export interface ExistingClaim {
  readonly className: string | undefined;
  /** It has no volume yet. */
  readonly canShrink?: boolean;
  readonly size: string;
  /** From the annotations below. Claims of release 0.4.0 have none. */
  readonly source?: string | undefined;
  readonly pathHash?: string | undefined;
  readonly hasInner?: boolean;
}

/** Which data a claim holds: `volume:` or `external:DOCKER_NAME`, `folder:RELATIVE_PATH`, `anonymous:WORKLOAD:PATH`. */
export const sourceAnnotation = 'shoal.dev/compose-source';
/** A hash of a folder's absolute path, by which it is found again when the compose file has moved. */
export const pathAnnotation = 'shoal.dev/compose-path';
/** With "true", the volumes of folders inside this one are mounted into it, so its own files at their paths don't count. */
export const innerAnnotation = 'shoal.dev/compose-inner';

export interface LocalFile {
  /** Below the folder that was read, with forward slashes. Empty if a file was read. */
  readonly path: string;
  readonly data: Uint8Array;
  readonly isExecutable: boolean;
  /** The file's permission bits. Undefined on Windows, which has none. */
  readonly mode?: number | undefined;
  /** Set only on Linux. Elsewhere, Docker shows a mounted file as owned by whichever user accesses it. */
  readonly owner?: FileOwner | undefined;
}

/** Collects what can't work, and what works differently than in Compose. `key` is a path in the file. */
export interface Findings {
  /** `source` is the local file or folder that can't be copied, if that is the reason. */
  refuse(key: string, text: string, source?: string): void;
  warn(key: string, text: string): void;
}

export interface ServiceContext extends Findings {
  readonly project: Project;
  readonly surroundings: Surroundings;
  /** As the file spells it. */
  readonly name: string;
  readonly service: ComposeService;
  /** The routes that Traefik's labels give the whole project. */
  readonly labelRoutes?: readonly LabelRoute[];
}

export const managedByLabel = 'app.kubernetes.io/managed-by';
export const manager = 'shoal-deploy';
export const serviceLabel = 'app.kubernetes.io/name';
/** Names the service on a pod of `shoal compose run`, for NetworkPolicies. `serviceLabel` would bring it requests too. */
export const runOfLabel = 'shoal.dev/run-of';

export { objectName };

export const hashOf = (value: unknown): string =>
  createHash('sha256').update(canonicalText(value)).digest('hex').slice(0, 10);

export const selectorOf = (service: string): Record<string, string> => ({
  [managedByLabel]: manager,
  [serviceLabel]: objectName(service),
});

/** The metadata of one of a service's objects. */
export function metadataOf({ project, name }: ServiceContext, suffix = ''): Manifest['metadata'] {
  return { name: `${objectName(name)}${suffix}`, namespace: objectName(project.name), labels: selectorOf(name) };
}

/** For optional fields: undefined, which leaves the field out, unless the list or map has something in it. */
export const unlessEmpty = <T extends object>(value: T | null | undefined): T | undefined =>
  Object.values(value ?? {}).some((each) => each !== undefined) ? (value ?? undefined) : undefined;

/** The service's workload in the cluster, if it has one. */
export const liveWorkloadOf = (
  { workloads }: Pick<Surroundings, 'workloads'>,
  service: string,
): KubeObject | Manifest | undefined => workloads?.find(({ metadata }) => metadata.name === objectName(service));
