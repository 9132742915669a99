// Reads what a check is given: the two versions of the manifests, the nodes, start-up times and waivers.

import { globSync } from 'node:fs';
import { z } from 'zod';
import { sameContent } from '../../cluster/canonical.ts';
import { withAt } from '../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import type { Platform } from '../../sdk/rehearsal.ts';
import { check, readChecked, readDocuments } from '../scenario/file/read.ts';
import { inline, isDumped, readInputs } from '../scenario/file/manifests.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import type { ScenarioInput } from '../scenario/file/schema.ts';
import { listing } from '../scenario/file/surroundings/caveats.ts';
import type { NotChecked } from '../scenario/file/surroundings/caveats.ts';
import { chooseNodes } from '../scenario/file/surroundings/nodes.ts';
import {
  containersOf,
  hookEventsOf,
  idOf,
  namespaceOf,
  templateOf,
  titleOf,
} from '../scenario/file/surroundings/objects.ts';
import { wellFormed } from '../scenario/file/surroundings/validate.ts';
import { duration, objectName } from '../scenario/file/values.ts';
import { foldersAmong, missingSeparators, unreadSubfolders } from '../scenario/file/unread.ts';
import { patternOf } from '../scenario/file/image-names.ts';
import { BadInput } from '../world/artefact.ts';
import { rules } from './findings.ts';
import type { Versions } from './plans.ts';

export interface CheckInput {
  /** Files or folders. `-` is standard input. */
  readonly files: readonly string[];
  /** The released version, as manifests or as a dump of the cluster. */
  readonly from?: readonly string[] | undefined;
  /** A number, or a file of Nodes. */
  readonly nodes?: string | undefined;
  /** For the objects that name none. */
  readonly namespace?: string | undefined;
  readonly platform?: Platform | undefined;
  /** Each is a duration, or `IMAGE=DURATION`. */
  readonly startup?: readonly string[] | undefined;
  /** A file. */
  readonly waivers?: string | undefined;
}

export interface Loaded {
  readonly versions: Versions;
  /** Of both versions, the newer last. */
  readonly manifests: readonly Manifest[];
  readonly base: ScenarioInput;
  readonly hasRealNodes: boolean;
  readonly assumptions: readonly string[];
  readonly notChecked: readonly NotChecked[];
  /** Reasons, by the name of a finding. */
  readonly waivers: ReadonlyMap<string, string>;
}

export function loadInput({
  files,
  from,
  nodes: wanted,
  namespace,
  platform = 'kubernetes',
  startup = [],
  waivers,
}: CheckInput): Loaded {
  if ([...files, ...(from ?? [])].filter((path) => path === '-').length > 1)
    throw new BadInput('standard input can be read only once');
  if (/^(0+|-\d+)$/.test(wanted ?? '')) throw new BadInput('--nodes must be 1 or more');
  check(namespace, objectName.optional(), () => '--namespace');
  const read = (paths: readonly string[], flag: string): Manifest[] =>
    readInputs(paths, flag).map((each) => normalized(each, namespace));
  const notChecked = unreadFolders([...files, ...(from ?? [])]);
  const before = from && read(from, '--from');
  const changed = read(files, '-f');
  const [glued] = missingSeparators(changed);
  if (glued !== undefined) throw new BadInput(glued);
  notChecked.push(...overwritten(changed));
  if (before !== undefined) checkNamespaces(changed, before);
  // A dump also holds what is no part of this release, and that stays.
  const after = [...(before ?? []).filter(isDumped), ...changed];
  const manifests = [...(before ?? []), ...after];
  const { nodes, assumptions } = chooseNodes(manifests, wanted, true);
  const images = startup.map(startupRule).sort((a, b) => Number(a.match === '*') - Number(b.match === '*'));
  const used = manifests
    .flatMap(({ object }) => templateOf(object)?.spec ?? [])
    .flatMap(containersOf)
    .map(({ image = '' }) => image);
  const idle = images.find(({ match }) => match !== '*' && !used.some((image) => patternOf(match).matches(image)));
  if (idle !== undefined)
    throw new BadInput(`--startup: "${idle.match}" matches no image. ${listing('The manifests have', used).join()}`);
  const isUnrelated = before?.every((old) => changed.every(({ object }) => idOf(object) !== idOf(old.object)));
  const times = [...images, ...(images.some(({ match }) => match === '*') ? [] : [{ match: '*', startup: '2s' }])];
  return {
    versions: { objects: objectsOf(after), released: before && objectsOf(before) },
    manifests,
    base: { platform, nodes, standIns: true, untilSettled: true, duration: '4h', images: [...images, { run: '2s' }] },
    hasRealNodes: assumptions.length === 0,
    assumptions: [
      ...assumptions,
      `No image is run. Programs work, and serve after ${times.map((each) => (each.match === '*' ? each.startup : `${each.startup} (${each.match})`)).join(' or ')}. --startup changes that.`,
    ],
    notChecked: [...notChecked, ...(isUnrelated && !before?.some(isDumped) ? [unrelated] : [])],
    waivers: waivers === undefined ? new Map() : readWaivers(waivers),
  };
}

const unrelated: NotChecked = {
  object: 'Plan/upgrade',
  message:
    'An upgrade in place: the two versions have no object in common. Render both with the same release name and namespace.',
};

function unreadFolders(paths: readonly string[]): NotChecked[] {
  for (const cwd of foldersAmong(paths)) {
    const [recipe] = globSync(['Chart.yaml', 'kustomization.{yaml,yml}'], { cwd });
    const command = recipe === 'Chart.yaml' ? 'helm template' : 'kubectl kustomize';
    if (recipe !== undefined)
      throw new BadInput(`${cwd} has a ${recipe}, so render it first: ${command} ${cwd} | shoal check -f -`);
  }
  return unreadSubfolders(paths).map(({ name, message }) => ({
    object: `Folder/${encodeURIComponent(name)}`,
    message,
  }));
}

/** A later file may be meant to replace an object. Within one, two templates have arrived at the same name. */
function overwritten(manifests: readonly Manifest[]): NotChecked[] {
  const groups = Map.groupBy(manifests, (each) => `${each.placeOf?.([]).file} ${keyOf(each)}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    const other = others.find(({ object }) => !sameContent(object, first?.object));
    if (first === undefined || other === undefined) return [];
    const message = `${titleOf(first.object)} at ${first.locate([])}: another with its name replaces it, at ${other.locate([])}.`;
    return { object: idOf(first.object), message };
  });
}

/** Otherwise the new version would be installed beside the released one, and no upgrade would be played. */
function checkNamespaces(changed: readonly Manifest[], released: readonly Manifest[]): void {
  for (const { object, locate } of changed.filter(
    (each) => templateOf(each.object) && !each.object.metadata.namespace,
  )) {
    const namespaces = released
      .filter((old) => old.object.kind === object.kind && old.object.metadata.name === object.metadata.name)
      .map((old) => namespaceOf(old.object));
    if (namespaces.length > 0 && !namespaces.includes('default'))
      throw new BadInput(
        `${locate([])}: ${titleOf(object)} names no namespace, but --from has it in ${namespaces.join(' and ')}; choose one with -n`,
      );
  }
}

function normalized(given: Manifest, namespace: string | undefined): Manifest {
  const { generateName, name = generateName && `${generateName}x` } = given.object.metadata;
  if (!name) throw new BadInput(`${given.locate(['metadata', 'name'])}: this field is required`);
  const metadata = { ...given.object.metadata, name, namespace: given.object.metadata.namespace || namespace };
  const { object } = wellFormed({ ...given, object: { ...given.object, metadata } });
  return {
    ...given,
    object,
    original: isDumped(given) ? withAt(object, 'metadata', given.original?.metadata) : object,
  };
}

/** A hook may share its name with another object. */
const keyOf = ({ object }: Manifest): string =>
  `${object.apiVersion.split('/')[0]} ${idOf(object)} ${hookEventsOf(object).join()}`;

/**
 * Removes duplicates: a later object overrides an earlier one, and a manifest overrides a cluster dump. The result is
 * sorted, so that document order affects nothing else. A hook sorts before an ordinary object of the same name.
 */
function objectsOf(manifests: readonly Manifest[]): ObjectInput[] {
  const ordered = manifests.toSorted((a, b) => Number(isDumped(b)) - Number(isDumped(a)));
  const distinct = new Map(ordered.map((each) => [keyOf(each), each]));
  const rankOf = (each: Manifest): string =>
    `${idOf(each.object)} ${Number(hookEventsOf(each.object).length === 0)} ${keyOf(each)}`;
  const sorted = [...distinct.values()].sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
  return sorted.map((each) => inline(each) as ObjectInput);
}

function startupRule(flag: string): { match: string; startup: string } {
  const [, match = '*', startup = ''] = /^(?:(.+)=)?(.*)$/s.exec(flag) ?? [];
  check(startup, duration, () => '--startup');
  return { match, startup };
}

const waiverList = z.array(
  z.strictObject({
    finding: z
      .string()
      .regex(
        new RegExp(`^(${Object.keys(rules).join('|')}|not-checked) \\S+/\\S+$`),
        'expected a name from the report, such as "rollout Deployment/web"',
      ),
    reason: z.string().trim().min(1, 'say why this is acceptable'),
  }),
);

function readWaivers(file: string): Map<string, string> {
  const list = readDocuments(file).length === 0 ? [] : readChecked(file, waiverList).value;
  return new Map(list.map(({ finding, reason }) => [finding.replace(' default/', ' '), reason]));
}
