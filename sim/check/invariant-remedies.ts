// Advice and patches for findings about unreachable Services, and about stored data that can no longer be read.

import type { Container, Service } from '../../cluster/objects/types.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import type { CauseKind } from '../scenario/runner/cause.ts';
import { idOf, podSpecPathOf, templateOf } from '../scenario/file/surroundings/objects.ts';
import { byId } from './findings.ts';
import { servicesOf } from './judge.ts';
import { inContainers, setting } from './patches.ts';
import type { Case, Remedy } from './patches.ts';

type Remedies = Partial<Record<CauseKind, (given: Case) => Remedy[]>>;

const saying = (advice: string) => (): Remedy[] => [{ advice }];

const policyAdvice =
  'Add a rule that allows this traffic. A rule names the port of the pod, and not that of the Service.';
const keepName =
  'Keep the released name, or move the data first. Helm spares what was released with helm.sh/resource-policy: keep.';
const oldAddress = 'Keep the old address beside the new one until no client uses it.';

export const pathRemedies: Remedies = {
  'missing-service': saying('Name a Service that the manifests have, or keep the old one until nothing names it.'),
  'missing-port': saying('Name a port that the Service has, or keep the old one until nothing names it.'),
  'address-withdrawn': saying(oldAddress),
  selector: sharedLabels,
  'port-name': sharedPort,
  'port-protocol': saying(
    "Give the Service's port and the container's port the same protocol. It is TCP unless you set it.",
  ),
  'port-closed': sharedPort,
  'port-unconfirmed': saying(
    "Make the Service's targetPort, the container's port and the program's own setting agree.",
  ),
  'stray-pods': saying('Select a label that only the pods that serve this Service have.'),
  'workload-deleted': saying('Add the new workload in one release, and remove the old one in the next.'),
  'ingress-policy': saying(policyAdvice),
  'egress-policy': saying(policyAdvice),
  'dns-policy': saying('Add an egress rule for port 53, over UDP and TCP.'),
};

export const dataRemedies: Remedies = {
  'store-deleted': saying(keepName),
  'workload-renamed': saying(keepName),
  'store-is-hook': saying('Make it an ordinary object of the release.'),
  'definition-deleted': saying(
    'Release the definition once with helm.sh/resource-policy: keep, and remove it from the templates in a later release. If no cluster has such resources, waive this.',
  ),
  'volume-replaced': saying('Keep the released volume at this path, or copy the data first.'),
  'folder-changed': releasedFolder,
  'mount-moved': saying('Keep the released mountPath, or tell the program the new one.'),
  'mount-read-only': saying(
    'Remove readOnly from the mount and its volume, unless the program no longer writes there.',
  ),
  'path-setting': saying('Keep the released path, or move the files before the program starts.'),
  'credential-changed': saying(
    "Keep the released value, or change it in the running program first. If the chart keeps it with lookup, that may be the reason: helm template can't look anything up, and draws a new value.",
  ),
  'hidden-volume': saying('Back the data up, then mount the volume at /var/lib/postgresql/data.'),
  'local-data': ({ subject }) => [
    {
      culprit: [subject, `${podSpecPathOf(subject)}.volumes`],
      advice: 'Keep them on a claim, or annotate the workload with shoal.dev/local-data: disposable.',
    },
  ],
};

/** The old and new versions of the workloads that the released version of the Service selects. */
function workloadsBehind({ subject, objects, released = [] }: Case): ObjectInput[] {
  const old = byId(released, idOf(subject)) ?? subject;
  const before = released.filter((each) => servicesOf(each, [old]).length > 0);
  return before.flatMap((each) => [each, byId(objects, idOf(each)) ?? each]);
}

function sharedLabels(given: Case): Remedy[] {
  const templates = workloadsBehind(given).map(templateOf);
  if (templates.length === 0) return [];
  const selector = Object.entries((given.subject as Service).spec.selector ?? {});
  const changing = selector.filter(([key, value]) => templates.some((each) => each?.metadata?.labels?.[key] !== value));
  const advice = 'Select only labels that the old and the new pods share.';
  if (changing.length === 0 || changing.length === selector.length) return [{ advice }];
  return [setting(given.subject, 'spec.selector', Object.fromEntries(changing.map(([key]) => [key, null])), advice)];
}

/** Suggests a `targetPort` that the old and the new pods have in common, by its name or by its number. */
function sharedPort(given: Case): Remedy[] {
  const { subject, cause } = given;
  const via = (subject as Service).spec.ports?.[Number(cause.field?.[2])];
  const declared = workloadsBehind(given).map((each) => containersIn(each).flatMap(({ ports = [] }) => ports));
  const target = via?.targetPort ?? via?.port;
  const meant = declared.flat().find(({ name, containerPort }) => name === target || containerPort === target);
  const isShared = (value: string | number | undefined): boolean =>
    value !== undefined &&
    declared.every((ports) => ports.some((each) => each.name === value || each.containerPort === value));
  const targetPort = [meant?.containerPort, meant?.name].find(isShared);
  if (via === undefined || targetPort === undefined)
    return [
      {
        advice:
          'Send to a port that all the pods declare. To move a port, give it the same name in both versions, and send to that name.',
      },
    ];
  const advice = `Use the port's ${typeof targetPort === 'string' ? 'name' : 'number'}, which the old and the new pods share.`;
  return [setting(subject, 'spec.ports', [{ port: via.port, targetPort }], advice)];
}

const containersIn = (workload: ObjectInput | undefined): readonly Container[] =>
  (workload && templateOf(workload)?.spec.containers) ?? [];

function releasedFolder({ subject, containers, released = [], cause }: Case): Remedy[] {
  const advice = 'Mount the folder that the released version has, or move the files before the program starts.';
  const oldContainers = containersIn(byId(released, idOf(subject)));
  const changes = containers.flatMap(({ name, volumeMounts = [] }) => {
    const mount = volumeMounts.find(({ mountPath }) => mountPath.replace(/\/$/, '') === cause.detail);
    const old = oldContainers
      .find((each) => each.name === name)
      ?.volumeMounts?.find((each) => each.mountPath === mount?.mountPath);
    if (old === undefined || old.subPath === mount?.subPath) return [];
    return { name, volumeMounts: [{ mountPath: old.mountPath, subPath: old.subPath ?? null }] };
  });
  const { patch = [] } = inContainers(subject, changes, advice);
  return [{ advice, patch }];
}
