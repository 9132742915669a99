// Keeps a checkout's bundle current: the first command after a change to the sources builds it again.

import { accessSync, constants, lstatSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

export const checkoutBundleFile = 'node_modules/.cache/shoal/program.js';

/** npm writes this whenever it changes a library. */
const installedLibraries = 'node_modules/.package-lock.json';

/** The bundle's first line lists what it was built from. */
type Stamps = readonly (readonly [file: string, stamp: string])[];

/**
 * The bundled script of a checkout. Null if there is no current bundle and none can be built. The sources then run as
 * they are, and report any error.
 */
export async function checkoutBundle(root: string, entry: string): Promise<Buffer | null> {
  const file = join(root, checkoutBundleFile);
  const stampOf = (input: string): string => {
    const { size, mtimeMs } = statSync(`${root}/${input}`);
    return `${size} ${mtimeMs}`;
  };
  try {
    const script = readFileSync(file);
    const stamps = JSON.parse(script.toString('utf8', '//'.length, script.indexOf('\n'))) as Stamps;
    if (stamps.every(([input, stamp]) => stampOf(input) === stamp)) return script;
  } catch {
    // There is no bundle yet, or one of its sources is gone.
  }
  try {
    // Under sudo, this would leave a folder that the checkout's owner can't remove.
    if (statSync(join(root, installedLibraries)).uid !== process.getuid?.()) return null;
    // The libraries, and the bundle among them, belong to another checkout.
    if (lstatSync(join(root, 'node_modules')).isSymbolicLink()) return null;
    mkdirSync(dirname(file), { recursive: true });
    accessSync(dirname(file), constants.W_OK);
    const { bundleProgram } = await import('./bundle.ts');
    const { replaceFile } = await import('../../host/replace-file.ts');
    // A file's time has fractions of a millisecond.
    const startMs = Date.now() + 1;
    const { script, inputs } = await bundleProgram(root, entry);
    const own = inputs.filter((input) => !input.includes('node_modules/'));
    const bundler = relative(root, join(import.meta.dirname, 'bundle.ts'));
    const files = [...own, installedLibraries, bundler];
    const text = Buffer.from(`//${JSON.stringify(files.map((input) => [input, stampOf(input)]))}\n${script}`);
    // A file that was saved during the build may be in the bundle as it was before.
    const times = files.map((input) => statSync(join(root, input)).mtimeMs);
    if (times.some((ms) => ms >= startMs && ms <= Date.now())) return null;
    replaceFile(file, text, { mode: 0o644 });
    return text;
  } catch {
    return null;
  }
}
