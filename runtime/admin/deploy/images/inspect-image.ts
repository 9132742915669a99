// Has a node pull an image and report its configuration and digest. The image's program never starts.

import {
  imageInspectedReason,
  inspectImageAnnotation,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import type { InspectedImage } from '../../../../cluster/objects/records/images/image-config.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { computer } from '../../../client/computer.ts';
import { until } from '../../../client/waiting.ts';
import { kinds, podKind } from '../live/installed.ts';
import { podsOf } from '../live/stop.ts';
import { manager } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { containerIn } from '../translate/deployed.ts';
import { gpuPlacementOf, limitsWithoutGpu } from '../translate/gpus.ts';
import { hostnameLabel } from '../translate/placement.ts';
import { patienceMs, stuckReasons } from '../live/verdict.ts';

export interface Inspection {
  readonly image: string;
  readonly namespace: string;
  /** A workload that runs the image. The pod goes where that one may. */
  readonly workload: unknown;
  /** The node that is most likely to have the image. */
  readonly node: string | undefined;
  readonly pull: boolean;
  /** Whether to wait for another attempt when a pull has failed. */
  readonly retry: boolean;
  readonly timeoutMs: number;
}

const noPod = 'the cluster creates no pod to read it';

/** A string says why there is no answer. */
export async function inspectOnNode(client: Client, inspection: Inspection): Promise<InspectedImage | string> {
  const { namespace, retry, timeoutMs } = inspection;
  const job = jobOf(inspection);
  try {
    await client.create(job);
    let stuckSinceMs: number | undefined;
    return await until<InspectedImage | string>({ pollMs: 250 }, async (waitedMs) => {
      const [pod] = podsOf(job, (await client.list<Pod>(podKind, { namespace })).items);
      const { reason = '', message = '' } = pod?.status?.containerStatuses?.[0]?.state?.waiting ?? {};
      if (reason === imageInspectedReason) return JSON.parse(message) as InspectedImage;
      const scheduled = conditionOf(pod?.status?.conditions, 'PodScheduled');
      const obstacle = stuckReasons.includes(reason)
        ? message
        : pod === undefined
          ? noPod
          : scheduled?.status === 'False'
            ? (scheduled.message ?? 'no node can run it')
            : undefined;
      stuckSinceMs = obstacle === undefined ? undefined : (stuckSinceMs ?? waitedMs());
      const waitMs = retry || pod === undefined ? patienceMs : 0;
      if (obstacle !== undefined && waitedMs() - (stuckSinceMs ?? 0) >= waitMs)
        return obstacle === noPod ? explainNoPod(client, job, namespace) : obstacle;
      return waitedMs() > timeoutMs ? 'no node has pulled it in time' : undefined;
    });
  } catch (error) {
    if (error instanceof ApiError && error.code < 500) return error.message;
    throw error;
  } finally {
    await client.delete(job).catch(() => undefined);
  }
}

/** A dry run meets the refusal that the Job's controller has met. */
async function explainNoPod(client: Client, job: Manifest, namespace: string): Promise<string> {
  const pod = { ...podKind, metadata: { name: job.metadata.name }, spec: at(job, 'spec.template.spec') };
  try {
    await client.request('POST', `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod);
    return noPod;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return `${noPod}: ${error.message}. If a quota is full, make room with \`shoal compose stop SERVICE\``;
  }
}

/** It deletes itself if the command is killed. */
function jobOf({ image, namespace, workload, node, pull, timeoutMs }: Inspection): Manifest {
  const preference = { matchExpressions: [{ key: hostnameLabel, operator: 'In', values: [node] }] };
  const nodeAffinity = {
    ...fieldsOf(at(workload, 'spec.template.spec.affinity.nodeAffinity')),
    ...(node !== undefined && { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] }),
  };
  // A quota or a policy that admits the service's pods must admit this one, which reserves nothing.
  const container = containerIn(workload),
    resources = { limits: limitsWithoutGpu(workload), requests: { cpu: '0', memory: '0' } };
  const spec = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 0,
    nodeSelector: at(workload, 'spec.template.spec.nodeSelector'),
    affinity: { nodeAffinity },
    containers: [
      {
        name: 'image',
        image,
        imagePullPolicy: pull ? 'Always' : 'IfNotPresent',
        resources,
        securityContext: at(container, 'securityContext'),
      },
    ],
  };
  return {
    ...kinds.job,
    metadata: { name: `${manager}-inspect-${computer().randomUUID().slice(0, 8)}`, namespace },
    spec: {
      activeDeadlineSeconds: Math.ceil(timeoutMs / 1000) + 1,
      ttlSecondsAfterFinished: 0,
      template: { metadata: { annotations: { ...gpuPlacementOf(workload), [inspectImageAnnotation]: 'true' } }, spec },
    },
  };
}
