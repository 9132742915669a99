// The Job in which lego takes one order through its DNS challenges. It gets a signing request, never the certificate's
// key, and reports the certificate's URL as its termination message.

import { newKeyPair, sec1PemOf } from '../../../../cluster/api/certificates/key-pair.ts';
import { encodeBase64 } from '../../../../cluster/api/resources/shared/base64.ts';
import { job as jobResource } from '../../../../cluster/api/resources/batch.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { zoneLimits } from '../../../../cluster/limits/zone.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { brief } from '../../../../cluster/objects/network/acme.ts';
import type { AcmeAccount, AcmeOrder, AcmeSettings } from '../../../../cluster/objects/network/acme.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { ingressNames, unprivileged } from '../../../../cluster/objects/network/ingress.ts';
import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Pod, Secret } from '../../../../cluster/objects/types.ts';
import { dnsWriterLabel, zoneNames } from '../../../../cluster/objects/network/zone.ts';
import type { ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import { dependents, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import type { ReconcileContext } from '../controller.ts';

const { namespace } = ingressNames;
export const legoAccountKey = objectKey(resources.secrets, namespace, zoneNames.account);

/** On a Job and its pod: the name of the certificate's record. */
export const certificateAnnotation = 'shoal.dev/certificate';

export const jobName = ({ metadata }: AcmeOrder): string => `lego-${metadata.name}-${metadata.uid.slice(0, 5)}`;

/** lego has an account of its own, because the main account's key can answer every HTTP challenge. */
export const legoKeyOf = memoize(({ key }: AcmeAccount): string => {
  let draws = 0;
  return sec1PemOf(newKeyPair(() => `lego ${draws++} ${key}`));
});

/** Keeps that key in a Secret for the Jobs. */
export function legoAccountOps(state: State, account: AcmeAccount, { newUid, nowWallMs }: ReconcileContext): Op[] {
  const stored = get<Secret>(state, legoAccountKey);
  const data = { ACCOUNT_KEY: encodeBase64(legoKeyOf(account)) };
  if (stored?.data?.['ACCOUNT_KEY'] === data.ACCOUNT_KEY) return [];
  if (stored !== null) return [updateOp(resources.secrets, stored, { ...stored, data })];
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'Opaque',
    metadata: { namespace, name: zoneNames.account },
    data,
  };
  return [createOp(resources.secrets, newborn(secret, { uid: newUid(), nowWallMs }))];
}

/** The shell ignores SIGTERM, so an evicted lego has its grace period to remove its records. */
const script = `trap : TERM
mkdir -p "\${KEY_FILE%/*}"
echo "$ACCOUNT_KEY" >"$KEY_FILE"
echo "$CSR" >request.pem
if [ -n "$CA" ]; then echo "$CA" >ca.pem; export LEGO_CA_CERTIFICATES=ca.pem; fi
PATH=$PATH:/ lego --path=. --csr=request.pem --accept-tos "$@" run
cat certificates/*.json >/dev/termination-log`;

export function legoJobOp(
  order: AcmeOrder,
  csr: string,
  { email, directory, ca = '', resolver }: AcmeSettings,
  { provider, legoImage }: ZoneSettings,
  { newUid, nowWallMs }: ReconcileContext,
): Op {
  const marks = { labels: { [dnsWriterLabel]: 'lego' }, annotations: { [certificateAnnotation]: order.certificate } };
  const variables = {
    CA: ca,
    CSR: csr,
    KEY_FILE: `accounts/${directory.split('/')[2]?.replaceAll(':', '_')}/${email}/keys/${email}.key`,
    // Following a CNAME would change the TXT records of a name that Shoal hasn't looked at.
    LEGO_DISABLE_CNAME_SUPPORT: 'true',
  };
  const container = {
    name: 'lego',
    image: legoImage,
    command: ['sh', '-ec', script, 'sh'],
    args: [
      `--email=${email}`,
      `--server=${directory}`,
      `--dns=${provider}`,
      ...(resolver ? [`--dns.resolvers=${resolver}`] : []),
    ],
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    envFrom: [zoneNames.settings, zoneNames.account].map((name) => ({ secretRef: { name } })),
    workingDir: '/work',
    volumeMounts: [{ name: 'work', mountPath: '/work' }],
    terminationMessagePolicy: 'FallbackToLogsOnError',
    securityContext: unprivileged,
  };
  const pod = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    dnsPolicy: 'Default',
    terminationGracePeriodSeconds: zoneLimits.jobSecondsPerName,
    tolerations: [
      {
        key: 'node.kubernetes.io/unreachable',
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: zoneLimits.jobSecondsPerName,
      },
    ],
    containers: [container],
    volumes: [{ name: 'work', emptyDir: {} }],
  };
  const spec = {
    // Each run is an order, which has to pass Shoal's limits first.
    backoffLimit: 0,
    activeDeadlineSeconds: zoneLimits.jobSeconds + order.names.length * zoneLimits.jobSecondsPerName,
    ttlSecondsAfterFinished: zoneLimits.jobKeptSeconds,
    template: { metadata: marks, spec: pod },
  };
  const job = { apiVersion: 'batch/v1', kind: 'Job', metadata: { namespace, name: jobName(order), ...marks }, spec };
  return createOp(
    resources.jobs,
    jobResource.prepareCreate(jobResource.defaults(newborn(job, { uid: newUid(), nowWallMs }))),
  );
}

export type LegoRun =
  | { readonly is: 'missing' }
  | { readonly is: 'running'; readonly obstacle: string | undefined }
  | { readonly is: 'done'; readonly url: string }
  | { readonly is: 'failed'; readonly detail: string; readonly culprits: readonly string[] };

export function legoRunOf(state: State, order: AcmeOrder): LegoRun {
  const job = get<Job>(state, objectKey(resources.jobs, namespace, jobName(order)));
  if (job === null) return { is: 'missing' };
  const { status } = (dependents(state, job.metadata.uid)[0]?.object as Pod | undefined) ?? {};
  const { terminated, waiting } = status?.containerStatuses?.[0]?.state ?? {};
  const isOver = endOf(job) !== null || conditionOf(job.status?.conditions, 'FailureTarget')?.status === 'True';
  if (terminated === undefined && !isOver) {
    return { is: 'running', obstacle: waiting?.message || conditionOf(status?.conditions, 'PodScheduled')?.message };
  }
  const output = terminated?.message ?? '';
  const [, url] = /"certUrl":\s*"(https:[^"]+)"/.exec(output) ?? [];
  if (terminated?.exitCode === 0 && url !== undefined) return { is: 'done', url };
  // The error is the last entry of the log, and has a line for each name that failed.
  const error = output.split(/^\d{4}\/\d\d\/\d\d [\d:]+ /m).at(-1) ?? '';
  return {
    is: 'failed',
    detail: brief(error) || 'it was interrupted, or took too long',
    culprits: order.names.filter((name) => error.includes(`\n[${name}]`) || error.includes(`"${name}"`)),
  };
}
