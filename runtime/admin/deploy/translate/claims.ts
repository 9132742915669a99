// Named volumes as claims, and which of them must be on one node.

import { drillCommandAnnotation } from '../../../../cluster/objects/records/backups/drill-record.ts';
import { compareQuantities, quantityValue } from '../../../../cluster/objects/quantity.ts';
import {
  innerAnnotation,
  needsShoal,
  managedByLabel,
  manager,
  mayUse,
  mayUseShoal,
  objectName,
  pathAnnotation,
  sourceAnnotation,
  unlessEmpty,
} from './context.ts';
import type { Findings, Manifest, Surroundings } from './context.ts';
import { extensionOf } from './keys.ts';
import { nfsExportOf, nfsSize, nfsVolumeOf } from './nfs.ts';
import type { ComposeService, Project } from './project.ts';
import { singleCopyAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import { autoGrowAnnotation, dataJournalAnnotation } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { networkOwnerOf } from './project.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';

/** Modest, because each copy of a replicated volume reserves its whole size. */
const sizeDefault = '2Gi';

export const claimName = ({ volumes }: Project, volume: string): string =>
  volumes?.[volume]?.claim ?? objectName(volume);

export const volumesOf = ({ volumes = [] }: ComposeService): string[] =>
  volumes.flatMap(({ type, source }) => (type === 'volume' && source ? source : []));

/**
 * The claim for a volume of the project. Null for an external volume. A claim that exists keeps its class, and never
 * shrinks.
 */
export function claimOf(
  project: Project,
  volume: string,
  surroundings: Surroundings,
  findings: Findings,
): Manifest | null {
  const name = claimName(project, volume),
    namespace = objectName(project.name);
  const existing = surroundings.claims.get(name),
    declared = project.volumes?.[volume];
  if (declared?.external === true) {
    const byHand =
      name === objectName(name) ? `create the PersistentVolumeClaim "${name}" in the namespace ${namespace}, ` : '';
    if (existing === undefined)
      findings.refuse('external', `bring it with \`shoal compose data import ${volume}\`, ${byHand}or remove this key`);
    return null;
  }
  const share = nfsExportOf(declared ?? {});
  if (share === null && unlessEmpty(declared?.driver_opts))
    findings.refuse(
      'driver_opts',
      'only NFS is supported, as {type: nfs, o: addr=SERVER, device: ":/PATH"}; ' +
        'for other storage, create a PersistentVolumeClaim, and mark the volume `external: true`',
    );
  const keys = [
    ...(share ? [] : ['size', 'class', 'data_journal']),
    'backup',
    'concurrent_writers',
    'drill',
    'drill_service',
    ...(declared?.pathHash ? ['kind'] : []),
  ];
  const extension = extensionOf(declared?.['x-shoal'], keys, findings);
  if ((extension['kind'] ?? 'data') !== 'data') findings.refuse('x-shoal.kind', 'expected data or config');
  const size = String(extension['size'] ?? existing?.size ?? sizeDefault),
    asked = extension['class'] === undefined ? undefined : String(extension['class']);
  if (!((quantityValue(size) ?? 0) >= 2 ** 20))
    findings.refuse('x-shoal.size', `expected a size such as 10Gi, not "${size}"`);
  else if (existing !== undefined && !existing.canShrink && (compareQuantities(size, existing.size) ?? 0) < 0)
    findings.refuse('x-shoal.size', `a volume can't shrink; set it to ${existing.size} or more`);
  if (typeof (extension['backup'] ?? true) !== 'boolean') findings.refuse('x-shoal.backup', 'expected true or false');
  if (!['true', 'false'].includes(String(extension['concurrent_writers'] ?? false)))
    findings.refuse('x-shoal.concurrent_writers', 'expected true or false');
  const { drill = '', drill_service: drillService } = extension;
  if (
    drillService !== undefined &&
    !Object.hasOwn({ ...surroundings.otherServices, ...project.services }, String(drillService))
  )
    findings.refuse('x-shoal.drill_service', `there is no service "${String(drillService)}"`);
  if (typeof drill !== 'string') findings.refuse('x-shoal.drill', 'expected a shell command, as text');
  if (existing !== undefined && asked !== undefined && asked !== existing.className)
    findings.refuse(
      'x-shoal.class',
      `the volume has the class ${existing.className}; remove this key, or see \`shoal volume move\``,
    );
  const className = existing === undefined ? (asked ?? surroundings.className) : existing.className;
  // A local volume ignores this, but may become a replicated one.
  const growsByItself = extension['size'] === undefined && asked !== 'local' && !share;
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: {
      name,
      namespace,
      labels: { [managedByLabel]: manager },
      annotations: unlessEmpty({
        ...(declared?.source && { [sourceAnnotation]: declared.source }),
        ...(declared?.pathHash && { [pathAnnotation]: declared.pathHash }),
        ...(declared?.hasInner && { [innerAnnotation]: 'true' }),
        ...(extension['backup'] === false && { 'shoal.dev/backup': 'false' }),
        ...dataJournalAnnotations(extension['data_journal'], surroundings, findings),
        ...(growsByItself && mayUse(surroundings, 'mounted-growth') && { [autoGrowAnnotation]: 'true' }),
        ...(asked === 'local' && { [singleCopyAnnotation]: 'true' }),
        ...(drillService !== undefined && { [shoalKey('drill-service')]: objectName(String(drillService)) }),
        ...(drill !== '' && { [drillCommandAnnotation]: String(drill) }),
      }),
    },
    spec: share
      ? {
          storageClassName: '',
          volumeName: nfsVolumeOf(share, namespace, name).metadata.name,
          accessModes: ['ReadWriteMany'],
          resources: { requests: { storage: nfsSize } },
        }
      : { storageClassName: className, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: size } } },
  };
}

function dataJournalAnnotations(
  given: unknown,
  surroundings: Surroundings,
  findings: Findings,
): Record<string, string> {
  const key = 'x-shoal.data_journal';
  if (given === undefined || given === null) return {};
  // An interpolated variable is always a string.
  if (given === true || given === 'true') return mayUseShoal(surroundings) ? { [dataJournalAnnotation]: 'true' } : {};
  if (given !== false && given !== 'false') findings.refuse(key, 'expected true or false');
  else if (mayUseShoal(surroundings)) return { [dataJournalAnnotation]: 'false' };
  else findings.warn(key, `ignored: ${needsShoal}`);
  return {};
}

/**
 * A service's volumes, and all that shared volumes connect them with. Its pods name every one of these. Otherwise two
 * services could put their volumes on different nodes, and a third that mounts both could run nowhere. Every node reaches
 * an NFS export, so that connects nothing.
 */
export function volumeGroupOf({ services, volumes }: Project, service: ComposeService): string[] {
  const onOneNode = (each: ComposeService): string[] => volumesOf(each).filter((key) => !volumes?.[key]?.driver_opts);
  const group = new Set(onOneNode(service)),
    pods = Map.groupBy(Object.entries(services), ([name, each]) => networkOwnerOf(each) ?? name);
  const all = [...pods.values()].map((members) => members.flatMap(([, each]) => onOneNode(each)));
  for (const volume of group)
    for (const others of all) if (others.includes(volume)) others.forEach((each) => group.add(each));
  return [...group].sort();
}
