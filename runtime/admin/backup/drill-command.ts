// Runs a claim's own check on its restored files, in a pod that has no network, no token and no other volume.
//
// Whoever may annotate a claim chooses the command, so its pod gets nothing of the application's but its image, its user
// and its plain variables, which include a compose service's `environment`.
// The pod is in kube-system, because it mounts the files from the host. In all else it must
// meet the Pod Security level of the claim's namespace.

import type { Subject } from '../../../cluster/api/admission/podsecurity/checks.ts';
import { detailsOf, findings, policyOf, textOf } from '../../../cluster/api/admission/podsecurity/levels.ts';
import type { LevelVersion } from '../../../cluster/api/admission/podsecurity/levels.ts';
import { objectKey, resourceName } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { drillLimits } from '../../../cluster/limits/drills.ts';
import {
  drillCommandAnnotation,
  drillImageAnnotation,
  offlineAnnotation,
} from '../../../cluster/objects/records/backups/drill-record.ts';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { lacksEngine } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isActive, startFailures } from '../../../cluster/objects/kinds/pod-state.ts';
import { claimKey } from '../../../cluster/objects/kinds/storage.ts';
import type { Container, KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import type { ClaimReference } from '../../../cluster/objects/records/backups/volume-task.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { openLocalClient } from '../../client/requests.ts';
import type { RawClient } from '../../client/requests.ts';
import { until, within } from '../../client/waiting.ts';
import { managedByLabel, manager } from '../deploy/translate/context.ts';
import type { Member } from './duty.ts';
import { podOf, workloadResources } from './workload-pods.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';

export interface Command {
  readonly text: string;
  /** Undefined if the claim names none, and no workload used it at the time of the backup. */
  readonly image: string | undefined;
  readonly application: Application | undefined;
  /** A compose service's `environment`, as the data of the Secret that holds it. */
  readonly environment: unknown;
  /** What the claim's namespace enforces now. */
  readonly security: LevelVersion;
}

/** The container that had the claim mounted. */
interface Application {
  readonly pod: Pod;
  readonly container: Container;
  readonly mounts: NonNullable<Container['volumeMounts']>;
}

const namespace = 'kube-system';
const collection = (resource: string): string => `/api/v1/namespaces/${namespace}/${resource}`;
/** On the pod and its Secrets. */
const label = 'shoal.dev/drill';
/** The pod can't start for these reasons, which say nothing about the backup. A failed pull counts once it backs off. */
const startErrors = startFailures.filter((reason) => reason !== 'ErrImagePull');

/** The command is the live claim's, if any, so a new one can be tried at once. The application is that of the backup. */
export function commandOf(live: State, saved: State, claim: ClaimReference): Command | null {
  const newest = (key: ObjectKey): KubeObject | null => get(live, key) ?? get(saved, key);
  const annotations = newest(claimKey(claim.namespace, claim.name))?.metadata.annotations ?? {};
  const text = annotations[drillCommandAnnotation]?.trim();
  const home = newest(objectKey(resources.namespaces, '', claim.namespace));
  if (!text || home === null) return null;
  const workloads = workloadResources.flatMap((resource) => list(saved, resourceName(resource), claim.namespace));
  const users = list<Pod>(saved, resources.pods, claim.namespace)
    .filter(({ metadata }) => metadata.labels?.[shoalKey('one-off')] === undefined)
    .toSorted((a, b) => Number(isActive(b)) - Number(isActive(a)))
    .concat(workloads.map((workload) => podOf(workload, claim.name)))
    .flatMap((pod) => {
      const names = (pod.spec.volumes ?? [])
        .filter((volume) => textAt(volume, 'persistentVolumeClaim.claimName') === claim.name)
        .map(({ name }) => name);
      return pod.spec.containers
        .map((container) => ({
          pod,
          container,
          mounts: (container.volumeMounts ?? []).filter(({ name }) => names.includes(name)),
        }))
        .filter(({ mounts }) => mounts.length > 0);
    });
  const service = annotations[shoalKey('drill-service')];
  const application =
    users.find(({ container }) => container.name === service) ??
    users.find(({ mounts }) => mounts.some(({ readOnly }) => readOnly !== true)) ??
    users[0];
  const secret = listAt(application?.container, 'envFrom')
    .map((source) => get(saved, objectKey(resources.secrets, claim.namespace, textAt(source, 'secretRef.name'))))
    .find((each) => each?.metadata.labels?.[managedByLabel] === manager);
  return {
    text,
    image: annotations[drillImageAnnotation] || application?.container.image,
    application,
    environment: at(secret, 'data'),
    security: policyOf(home).enforce,
  };
}

/** Rejects if the command fails. Resolves to null if it succeeds, or to why it could not be run. */
export async function runCommand(
  member: Member,
  command: Command,
  directory: string,
  signal: AbortSignal,
): Promise<string | null> {
  const node = get<Node>(member.state(), objectKey(resources.nodes, '', member.name));
  if (node === null || lacksEngine(node)) return `${member.name} has no container engine`;
  if (command.image === undefined)
    return `no pod used the claim; name an image with the annotation ${drillImageAnnotation}`;
  const client = openLocalClient(member.dir);
  try {
    const pod = await createPod(member, client, command, directory).catch(({ message }: Error) => message);
    return typeof pod === 'string' ? pod : await awaitPod(member, client, pod.metadata.name, signal);
  } finally {
    await removeCommandPods(member, true);
  }
}

async function createPod(member: Member, client: RawClient, command: Command, directory: string): Promise<Pod> {
  const { image, application: { pod, container } = {} } = command;
  const metadata = { generateName: 'drill-', labels: { [label]: 'true' } };
  const data = command.environment;
  const variables = data ? await client.json<KubeObject>('POST', collection('secrets'), { metadata, data }) : null;
  const spec = commandSpec(command, variables?.metadata.name);
  const imagePullSecrets = [];
  for (const { name = '' } of (image === container?.image && pod?.spec.imagePullSecrets) || []) {
    const secret = get<KubeObject & { type?: string; data?: object }>(
      member.state(),
      objectKey(resources.secrets, pod?.metadata.namespace ?? '', name),
    );
    if (secret === null) continue;
    const copy = await client.json<KubeObject>('POST', collection('secrets'), {
      metadata,
      type: secret.type,
      data: secret.data,
    });
    imagePullSecrets.push({ name: copy.metadata.name });
  }
  const volumes = [{ name: 'data', hostPath: { path: directory, type: 'Directory' } }];
  return client.json<Pod>('POST', collection('pods'), {
    metadata: { ...metadata, annotations: { [offlineAnnotation]: 'true' } },
    spec: { ...spec, nodeName: member.name, imagePullSecrets, volumes },
  });
}

/** Throws if the claim's namespace would not allow such a pod. */
export function commandSpec({ text, image, application, security }: Command, secret?: string): object {
  const { pod, container, mounts = [{ mountPath: '/data', subPath: undefined }] } = application ?? {};
  const { runAsUser, runAsGroup, runAsNonRoot, fsGroup, supplementalGroups } = {
    ...pod?.spec.securityContext,
    ...container?.securityContext,
  };
  const isRestricted = security.level === 'restricted';
  const memory = container?.resources?.limits?.['memory'] ?? drillLimits.commandMemoryDefault;
  const spec = {
    tolerations: [{ operator: 'Exists', effect: 'NoSchedule' }],
    restartPolicy: 'Never',
    activeDeadlineSeconds: drillLimits.commandTimeoutMs / 1_000,
    terminationGracePeriodSeconds: 1,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: {
      runAsUser,
      runAsGroup,
      runAsNonRoot: isRestricted || runAsNonRoot,
      fsGroup,
      supplementalGroups,
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [
      {
        name: 'check',
        image,
        imagePullPolicy: 'IfNotPresent',
        // Kubernetes would expand `$(NAME)`, and reduce `$$` to `$`.
        command: ['sh', '-ec', text.replaceAll('$', () => '$$')],
        env: container?.env?.filter(({ valueFrom }) => valueFrom === undefined),
        ...(secret !== undefined && { envFrom: [{ secretRef: { name: secret } }] }),
        resources: { requests: { cpu: '0', memory: '0' }, limits: { cpu: '1', memory } },
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [isRestricted ? 'ALL' : 'MKNOD'] } },
        volumeMounts: mounts.map(({ mountPath, subPath }) => ({ name: 'data', mountPath, subPath })),
      },
    ],
  };
  const found = findings(security, { metadata: {}, spec } as Subject);
  if (found.length > 0) throw new Error(`it would violate PodSecurity "${textOf(security)}": ${detailsOf(found)}`);
  return spec;
}

async function awaitPod(member: Member, client: RawClient, name: string, signal: AbortSignal): Promise<string | null> {
  return until({ pollMs: drillLimits.pollMs, signal }, async (waitedMs) => {
    const pod = get<Pod>(member.state(), objectKey(resources.pods, namespace, name));
    if (pod === null) return 'its pod was deleted';
    const { phase, message, containerStatuses: [status] = [] } = pod.status ?? {};
    const { waiting, terminated, running } = status?.state ?? {};
    if (phase === 'Succeeded') return null;
    const isLate = waitedMs() > drillLimits.commandTimeoutMs;
    if (terminated === undefined && running === undefined) {
      if (isLate || phase === 'Failed' || startErrors.includes(waiting?.reason ?? ''))
        return `its pod did not start: ${waiting?.message ?? message ?? waiting?.reason ?? phase}`;
    } else if (isLate || phase === 'Failed') {
      const log = await client.send('GET', `${collection('pods')}/${name}/log?tailLines=10`).catch(() => null);
      const said = (log?.status === 200 && log.body.trim()) || terminated?.message || terminated?.reason || '';
      const how = isLate
        ? `did not end within ${drillLimits.commandTimeoutMs / 60_000} minutes`
        : `exited with code ${terminated?.exitCode}`;
      throw new Error(`its command ${how}: ${said.replace(/\s+/g, ' ').slice(-(drillLimits.messageCharsMax - 50))}`);
    }
    return undefined;
  });
}

/**
 * Removes this member's pods for drill commands, and those of members that are gone if it runs the drill. Waits until
 * its own have let go of the files.
 */
export async function removeCommandPods(member: Member, isDrilling: boolean): Promise<void> {
  const client = openLocalClient(member.dir);
  const isOwn = (pod: Pod): boolean => pod.spec.nodeName === member.name;
  const left = <T extends KubeObject>(resource: typeof resources.pods): readonly T[] =>
    list<T>(member.state(), resource, namespace).filter(({ metadata }) => metadata.labels?.[label] !== undefined);
  const remove = (resource: string, { metadata }: KubeObject): Promise<unknown> =>
    client.send('DELETE', `${collection(resource)}/${metadata.name}`).catch(() => null);
  for (const pod of left<Pod>(resources.pods)) if (isDrilling || isOwn(pod)) await remove('pods', pod);
  for (const secret of isDrilling ? left(resources.secrets) : []) await remove('secrets', secret);
  await within(
    { pollMs: drillLimits.pollMs, timeoutMs: drillLimits.removalMs },
    () => !left<Pod>(resources.pods).some(isOwn),
  );
}
