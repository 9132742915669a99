// A pod's volumes and its containers' mounts. Source: Kubernetes API reference, core/v1 Volume.

export type Volume = Partial<VolumeSources> & { readonly name: string };

/** A valid volume has exactly one source. A source that only its own volume type reads need not be listed. */
export interface VolumeSources {
  readonly emptyDir: { readonly medium?: string; readonly sizeLimit?: string };
  readonly configMap: KeyProjection & DefaultMode;
  readonly secret: Omit<KeyProjection, 'name'> & DefaultMode & { readonly secretName: string };
  readonly downwardAPI: DownwardProjection & DefaultMode;
  readonly projected: DefaultMode & { readonly sources?: readonly Projection[] };
  readonly hostPath: { readonly path: string; readonly type?: string };
  readonly persistentVolumeClaim: { readonly claimName: string; readonly readOnly?: boolean };
  readonly csi: {
    readonly driver: string;
    readonly fsType?: string;
    readonly readOnly?: boolean;
    readonly volumeAttributes?: Readonly<Record<string, string>>;
    readonly nodePublishSecretRef?: { readonly name: string };
  };
  readonly ephemeral: { readonly volumeClaimTemplate?: { readonly metadata?: object; readonly spec: object } };
}

interface DefaultMode {
  readonly defaultMode?: number;
}

export interface Projection {
  readonly configMap?: KeyProjection;
  readonly secret?: KeyProjection;
  readonly downwardAPI?: DownwardProjection;
  readonly serviceAccountToken?: TokenProjection;
}

export interface KeyProjection {
  readonly name: string;
  readonly items?: readonly { readonly key: string; readonly path: string; readonly mode?: number }[];
  readonly optional?: boolean;
}

export interface DownwardProjection {
  readonly items?: readonly DownwardFile[];
}

export interface DownwardFile {
  readonly path: string;
  readonly mode?: number;
  readonly fieldRef?: { readonly apiVersion?: string; readonly fieldPath: string };
  readonly resourceFieldRef?: { readonly containerName?: string; readonly resource: string; readonly divisor?: string };
}

export interface TokenProjection {
  readonly path: string;
  readonly audience?: string;
  readonly expirationSeconds?: number;
}

export interface VolumeMount {
  readonly name: string;
  readonly mountPath: string;
  readonly readOnly?: boolean;
  readonly recursiveReadOnly?: string;
  readonly subPath?: string;
  readonly subPathExpr?: string;
  readonly mountPropagation?: 'None' | 'HostToContainer' | 'Bidirectional';
}

export const defaultFileMode = 0o644;
export const defaultTokenSeconds = 3_600;

export const apiAccessPrefix = 'kube-api-access-';
export const apiAccessPath = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Whether admission added this volume for the ServiceAccount's token. The pod's author did not ask for it. */
export const isApiAccessVolume = (volume: Volume): boolean =>
  volume.projected !== undefined && volume.name?.startsWith(apiAccessPrefix);

export const pathSegments = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');

/** A mount path as the container sees it: absolute, without `.`, `..` or repeated slashes. */
export function mountTarget(mountPath: string): string {
  const segments: string[] = [];
  for (const segment of pathSegments(mountPath)) {
    if (segment === '..') segments.pop();
    else segments.push(segment);
  }
  return `/${segments.join('/')}`;
}

/** Why `path` doesn't stay inside the directory that it is relative to. */
export function descendingPathErrors(path: string): string[] {
  const errors: string[] = [];
  if (path.startsWith('/')) errors.push('must be a relative path');
  if (pathSegments(path).includes('..')) errors.push("must not contain '..'");
  return errors;
}
