// Bundles the browser code. The package ships the result; a checkout builds it when the page is first opened.

import { basename, join } from 'node:path';
import { build, stop } from 'esbuild';

export interface Bundle {
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The source files that went into it. */
  readonly inputs: readonly string[];
}

export async function bundleDashboard(): Promise<Bundle> {
  const client = join(import.meta.dirname, 'client');
  const { outputFiles, metafile } = await build({
    entryPoints: ['index.html', 'icon.svg', 'main.tsx', 'style.css'].map((name) => join(client, name)),
    loader: { '.html': 'copy', '.svg': 'copy' },
    outdir: 'public',
    write: false,
    metafile: true,
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2023',
  }).finally(stop);
  return {
    files: new Map(outputFiles.map(({ path, contents }) => [basename(path), contents])),
    inputs: Object.keys(metafile.inputs),
  };
}
