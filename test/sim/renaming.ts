// Renames the objects of a flawed example and reorders its documents, and compares what `shoal check` then says.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { createRandom } from '../../cluster/random.ts';
import { checkManifests } from '../../sim/check/check.ts';
import { loadInput } from '../../sim/check/inputs.ts';
import { remediesFor } from '../../sim/check/remedies.ts';

/** Words of the check's messages, and of Kubernetes'. */
const words =
  'needs volume upgrade affinity quota removing preempts evicted deleted selector refused rollback tolerate hook multi-attach anti-affinity not-found immutable'.split(
    ' ',
  );
/** These fields may spell an object's name without meaning the object. */
const otherMeanings = ['apiVersion', 'kind', 'image', 'path', 'mountPath', 'rules', 'topologyKey'];

const read = (file) => parseAllDocuments(readFileSync(file, 'utf8')).map((document) => document.toJS());

function shuffled(items, random) {
  const rest = [...items];
  return items.map(() => rest.splice(random.below(rest.length), 1)[0]);
}

function renamer(objects, random) {
  // Objects without a namespace are in `default`, so that name has a meaning.
  const names = [...new Set(objects.map(({ metadata }) => metadata.name))].filter((name) => name !== 'default');
  const replacements = shuffled(words, random);
  const pattern = new RegExp(`(?<![\\w-])(${names.map(RegExp.escape).join('|')})(?=$|[^\\w-]|-\\d)`, 'g');
  const rename = (value) => {
    if (typeof value === 'string') return value.replace(pattern, (name) => replacements[names.indexOf(name)]);
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(rename);
    return Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [key, otherMeanings.includes(key) ? inner : rename(inner)]),
    );
  };
  return rename;
}

/** Without `only`, the whole search is played, and so is each patch. With it, the patches are those that would be tried. */
async function verdictOf(input, only) {
  const { result, findings } = await checkManifests({ ...input, patches: only === undefined }, only);
  const { versions } = loadInput(input);
  return {
    result,
    findings: findings.map((finding) => ({
      name: { kind: finding.rule, object: finding.object },
      severity: { kind: finding.severity, fails: finding.fails },
      cause: { kind: finding.cause.kind, object: finding.cause.object },
      patches: only === undefined ? finding.patch : remediesFor(finding, versions).map(({ patch }) => patch),
    })),
  };
}

/** Returns two texts that are equal if neither names nor order matter, and the result for the example as it is. */
export async function compareRenamed({ flawed, from }, seed, folder, only = undefined) {
  const random = createRandom(seed);
  const versions = [flawed, ...(from ?? [])].map(read);
  const rename = renamer(versions.flat(), random);
  const [file, released] = versions.map((objects, i) => {
    const path = join(folder, `renamed-${i}.json`);
    writeFileSync(path, JSON.stringify({ kind: 'List', items: shuffled(rename(objects), random) }));
    return path;
  });
  const original = await verdictOf({ files: [flawed], from }, only);
  const renamed = await verdictOf({ files: [file], from: released && [released] }, only);
  const textOf = ({ result, findings }) => [result, ...findings.map((each) => JSON.stringify(each)).sort()].join('\n');
  return { result: original.result, expected: textOf(rename(original)), actual: textOf(renamed) };
}
