// Volumes of CSI drivers: inline ones, which live as long as their pod, and PersistentVolumes.

import { csiDriverKey, inlineHandle } from '../../../objects/kinds/csi.ts';
import type { CsiDriver, CsiVolume } from '../../../objects/kinds/csi.ts';
import { accountName } from '../../../objects/kinds/service-account.ts';
import type { PersistentVolume } from '../../../objects/kinds/storage.ts';
import { rfc3339 } from '../../../objects/values/time.ts';
import type { VolumeSources } from '../../../objects/volumes.ts';
import type { CsiSource } from '../../../ports/volumes.ts';
import { get } from '../../../state/query.ts';
import { nameErrors } from '../shared/names.ts';
import { invalidEach, required } from '../shared/validate.ts';
import type { Unavailable, VolumeContext, VolumePlan, VolumeType } from './volume-type.ts';

export const csi: VolumeType<VolumeSources['csi']> = {
  validate(errors, { driver, nodePublishSecretRef: secret }, path) {
    if (!driver) required(errors, `${path}.driver`);
    else invalidEach(errors, `${path}.driver`, driver, nameErrors(driver.toLowerCase(), 'subdomain'));
    if (secret === undefined) return;
    if (!secret.name) required(errors, `${path}.nodePublishSecretRef.name`);
    else invalidEach(errors, `${path}.nodePublishSecretRef.name`, secret.name, nameErrors(secret.name, 'subdomain'));
  },
  plan({ driver, fsType = '', readOnly = false, volumeAttributes = {}, nodePublishSecretRef: secret }, context) {
    const {
      pod: {
        metadata: { uid, namespace = '' },
      },
      volume: { name },
    } = context;
    return planCsi(
      {
        volume: { driver, handle: inlineHandle(uid, name) },
        name,
        isInline: true,
        isBlock: false,
        readOnly,
        fsType,
        mountOptions: [],
        accessModes: ['ReadWriteOnce'],
        attributes: volumeAttributes,
        secrets: { ...(secret && { publish: { namespace, name: secret.name } }) },
      },
      context,
    );
  },
};

export function planCsiVolume(
  { metadata: { name }, spec }: PersistentVolume,
  volume: CsiVolume,
  readOnly: boolean,
  context: VolumeContext,
): VolumePlan | Unavailable {
  const {
    fsType = '',
    volumeAttributes = {},
    nodeStageSecretRef: stage,
    nodePublishSecretRef: publish,
    nodeExpandSecretRef: expand,
  } = spec.csi ?? {};
  return planCsi(
    {
      volume,
      name,
      isInline: false,
      isBlock: spec.volumeMode === 'Block',
      readOnly: readOnly || spec.csi?.readOnly === true,
      fsType,
      mountOptions: spec.mountOptions ?? [],
      accessModes: spec.accessModes ?? [],
      attributes: volumeAttributes,
      secrets: { ...(stage && { stage }), ...(publish && { publish }), ...(expand && { expand }) },
    },
    context,
  );
}

type Declared = Omit<CsiSource, 'kind' | 'podInfo' | 'tokens' | 'fsGroup'>;

function planCsi(declared: Declared, context: VolumeContext): VolumePlan | Unavailable {
  const { state, pod } = context,
    {
      volume: { driver },
      isInline,
      isBlock,
      readOnly,
    } = declared;
  const spec = get<CsiDriver>(state, csiDriverKey(driver))?.spec;
  const mode = isInline ? 'Ephemeral' : 'Persistent',
    modes = spec?.volumeLifecycleModes ?? ['Persistent'];
  if (!modes.includes(mode)) {
    return {
      error: `volume mode "${mode}" not supported by driver ${driver} (${spec ? `only supports ${modes.join(', ')}` : 'no CSIDriver object'})`,
    };
  }
  const tokens = tokensFor(spec?.tokenRequests ?? [], context);
  if (typeof tokens !== 'string') return tokens;
  const podInfo =
    spec?.podInfoOnMount !== true
      ? {}
      : {
          'csi.storage.k8s.io/pod.name': pod.metadata.name,
          'csi.storage.k8s.io/pod.namespace': pod.metadata.namespace ?? '',
          'csi.storage.k8s.io/pod.uid': pod.metadata.uid,
          'csi.storage.k8s.io/serviceAccount.name': accountName(pod),
          'csi.storage.k8s.io/ephemeral': String(isInline),
        };
  const { fsGroup } = pod.spec.securityContext ?? {};
  return {
    source: { kind: 'csi', ...declared, podInfo, tokens, ...(fsGroup !== undefined && { fsGroup }) },
    readOnly,
    appliesFsGroup: !readOnly && !isBlock && allowsFsGroup(declared, spec?.fsGroupPolicy),
  };
}

/** By default only a disk with a file system of its own is changed. A share may be huge, and others may use it. */
function allowsFsGroup({ fsType, accessModes }: Declared, policy = 'ReadWriteOnceWithFSType'): boolean {
  if (policy !== 'ReadWriteOnceWithFSType') return policy === 'File';
  return fsType !== '' && accessModes.some((mode) => mode.startsWith('ReadWriteOnce'));
}

function tokensFor(
  requests: NonNullable<NonNullable<CsiDriver['spec']>['tokenRequests']>,
  context: VolumeContext,
): string | Unavailable {
  const entries: [string, object][] = [];
  for (const { audience = '', expirationSeconds } of requests) {
    const token = context.token({ path: '', audience, ...(expirationSeconds !== undefined && { expirationSeconds }) });
    if (token === null) continue;
    if (typeof token !== 'string') return token;
    const claims = Uint8Array.fromBase64(token.split('.')[1] ?? '', { alphabet: 'base64url' });
    const { exp } = JSON.parse(new TextDecoder().decode(claims)) as { exp: number };
    entries.push([audience, { token, expirationTimestamp: rfc3339(exp * 1000) }]);
  }
  return entries.length === 0 ? '' : JSON.stringify(Object.fromEntries(entries));
}
