// ServiceAccount admission: gives a pod its account's pull secrets and a volume with a token for the API.
// Source: Kubernetes documentation, "Managing Service Accounts: ServiceAccount admission controller".

import { accountKey, wantsToken } from '../../objects/kinds/service-account.ts';
import type { ServiceAccount } from '../../objects/kinds/service-account.ts';
import type { Container, KubeObject, Pod } from '../../objects/types.ts';
import {
  apiAccessPath,
  apiAccessPrefix,
  defaultFileMode,
  isApiAccessVolume,
  mountTarget,
} from '../../objects/volumes.ts';
import type { Volume } from '../../objects/volumes.ts';
import { hashText } from '../../random.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { authorityKey } from '../access/authority.ts';
import { tokenKeysKey } from '../access/keys.ts';
import { isMirror } from '../access/podreferences.ts';
import type { Admission } from '../policy/attributes.ts';

export function withServiceAccount({ writing, old }: Admission, object: KubeObject): KubeObject {
  const { route, state, context } = writing;
  if (route.resource.group !== '' || route.resource.kind !== 'Pod' || route.subresource !== '') return object;
  const pod = object as Pod;
  if (isMirror(pod) || context.isApiOnly) return pod;
  if (old !== null) {
    // `kubectl replace` with the original manifest must not count as removing the volume.
    const volume = (old as Pod).spec.volumes?.find(isApiAccessVolume);
    return volume === undefined || pod.spec.volumes?.some(isApiAccessVolume) ? pod : withTokenVolume(pod, volume);
  }
  const account = get<ServiceAccount>(state, accountKey(pod));
  const withSecrets = withPullSecrets(pod, account);
  if (!wantsToken(pod, account) || !issuesTokens(state)) return withSecrets;
  return withTokenVolume(withSecrets, pod.spec.volumes?.find(isApiAccessVolume) ?? tokenVolume(pod));
}

/** A simulated or embedded cluster may have neither a CA nor signing keys. Its pods would wait for ever. */
const issuesTokens = (state: State): boolean => get(state, authorityKey) !== null && get(state, tokenKeysKey) !== null;

function withPullSecrets(pod: Pod, account: ServiceAccount | null): Pod {
  const imagePullSecrets = account?.imagePullSecrets ?? [];
  if (imagePullSecrets.length === 0 || (pod.spec.imagePullSecrets ?? []).length > 0) return pod;
  return { ...pod, spec: { ...pod.spec, imagePullSecrets } };
}

/** The pod isn't validated yet, so even required fields may be missing. */
function withTokenVolume(pod: Pod, volume: Volume): Pod {
  const { containers = [], initContainers, volumes = [] } = pod.spec;
  const lacksMount = ({ volumeMounts = [] }: Container): boolean =>
    !volumeMounts.some(({ mountPath = '' }) => mountTarget(mountPath) === apiAccessPath);
  if (![...containers, ...(initContainers ?? [])].some(lacksMount)) return pod;
  const mount = { name: volume.name, readOnly: true, mountPath: apiAccessPath };
  const withMount = (container: Container): Container =>
    lacksMount(container) ? { ...container, volumeMounts: [...(container.volumeMounts ?? []), mount] } : container;
  return {
    ...pod,
    spec: {
      ...pod.spec,
      containers: containers.map(withMount),
      ...(initContainers === undefined ? {} : { initContainers: initContainers.map(withMount) }),
      volumes: volumes.includes(volume) ? volumes : [...volumes, volume],
    },
  };
}

function tokenVolume({ metadata }: Pod): Volume {
  // Admission runs again after each webhook call, and has to choose the same name every time.
  const suffix = hashText(`${metadata.namespace}/${metadata.generateName ?? metadata.name}`).toString(36);
  return {
    name: apiAccessPrefix + suffix.padStart(5, '0').slice(-5),
    projected: {
      defaultMode: defaultFileMode,
      sources: [
        { serviceAccountToken: { expirationSeconds: 3_607, path: 'token' } },
        { configMap: { name: 'kube-root-ca.crt', items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
        {
          downwardAPI: {
            items: [{ path: 'namespace', fieldRef: { apiVersion: 'v1', fieldPath: 'metadata.namespace' } }],
          },
        },
      ],
    },
  };
}
