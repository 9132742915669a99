// Bundles the command line and its libraries into one script. Node spends more time finding and linking their 2,000
// modules than a peer spends on everything else until it is Ready. A module is still evaluated only when it is imported.

import { readFileSync } from 'node:fs';
import { extname, relative } from 'node:path';
import { build, stop } from 'esbuild';
import type { Plugin } from 'esbuild';

export interface Bundle {
  /** A function expression of the type `BundledProgram`. */
  readonly script: string;
  /** The files that went into it, relative to the root. */
  readonly inputs: readonly string[];
}

/** These load programs or native code from their own folders. */
const external = ['esbuild', 'msgpackr'];

export async function bundleProgram(root: string, entry: string): Promise<Bundle> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    platform: 'node',
    format: 'cjs',
    // Without this, esbuild prefers other builds of a library than Node does.
    conditions: [],
    external,
    supported: { 'dynamic-import': false },
    banner: { js: '(function (module, require, __metaOf, __importUnbundled) { "use strict";' },
    footer: { js: '})' },
    plugins: [keepLocations(root)],
    legalComments: 'none',
    // V8 keeps the text in memory, at twice its size if a comment goes beyond ASCII. Names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 160,
    logLevel: 'silent',
    write: false,
    metafile: true,
  }).finally(stop);
  return { script: outputFiles[0]?.text ?? '', inputs: Object.keys(metafile.inputs) };
}

/** Our modules find data and helper programs beside their own files, and import users' modules by path. */
function keepLocations(root: string): Plugin {
  return {
    name: 'keep-locations',
    setup(bundler) {
      bundler.onLoad({ filter: /\.[jt]s$/ }, ({ path }) => {
        const file = relative(root, path);
        if (file.includes('node_modules/')) return null;
        const contents = readFileSync(path, 'utf8')
          .replaceAll(/\bimport\.meta\b/g, () => `__metaOf(${JSON.stringify(file)})`)
          .replaceAll(/(?<![.\w])import\((?!\s*['"])/g, '__importUnbundled(');
        return { contents, loader: extname(path) === '.ts' ? 'ts' : 'js' };
      });
    },
  };
}
