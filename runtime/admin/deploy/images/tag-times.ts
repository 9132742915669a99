// When the user last tagged an image. A deployment prefers a local image to the cluster's tag only if it is the later
// one. Docker's classic store keeps one time for each image, which Shoal's temporary tags would move too.

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { compileCacheDir } from '../../../host/compile-cache.ts';
import { replaceFile } from '../../../host/replace-file.ts';

/** The oldest notes go first. */
const notesMax = 1_000;

/** `facts` are from `docker image inspect`. Returns 0 if the image was never tagged here. */
export function tagTimeMs(facts: unknown): number {
  const noted = readNotes()[keyOf(facts)];
  return typeof noted === 'number' ? noted : Date.parse(textAt(facts, 'Metadata.LastTagTime')) || 0;
}

/** Runs `tag`, and notes that the time which it leaves on the image stands for the earlier one. */
export async function keepingTagTime(inspect: () => Promise<unknown>, tag: () => Promise<unknown>): Promise<void> {
  const earlierMs = tagTimeMs(await inspect());
  await tag();
  const key = keyOf(await inspect());
  const notes = Object.entries({ ...readNotes(), [key]: earlierMs }).slice(-notesMax);
  try {
    mkdirSync(compileCacheDir(), { recursive: true });
    replaceFile(notesPath(), JSON.stringify(Object.fromEntries(notes)), { durable: false });
  } catch {
    // The time has moved by now, so giving up the export would save nothing.
  }
}

const notesPath = (): string => join(compileCacheDir(), 'tag-times.json');

/** The API and the `docker` command may spell a time differently. */
const keyOf = (facts: unknown): string => `${textAt(facts, 'Id')} ${Date.parse(textAt(facts, 'Metadata.LastTagTime'))}`;

function readNotes(): Record<string, unknown> {
  try {
    return { ...(JSON.parse(readFileSync(notesPath(), 'utf8')) as object) };
  } catch {
    return {};
  }
}
