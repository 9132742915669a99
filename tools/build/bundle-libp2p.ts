// Bundles libp2p into dist/vendor/. Its packages ship their sources, source maps and browser builds, and would
// take about 30 MB of each install. That is why package.json lists them as development dependencies.

import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { buildSync } from 'esbuild';

const libp2pImport = /(?<=\bfrom |\bimport\()['"](libp2p|@(?:libp2p|chainsafe|multiformats)\/[\w/-]+)['"]/g;

export function bundleLibp2p(dist: string): void {
  const outdir = join(dist, 'vendor');
  const { metafile } = buildSync({
    entryPoints: redirectImports(dist, outdir),
    outdir, bundle: true, splitting: true, format: 'esm', platform: 'node', target: 'node24', metafile: true,
    // The CommonJS modules among the dependencies require Node's built-in modules.
    banner: { js: "const require = globalThis.process.getBuiltinModule('module').createRequire(import.meta.url);" },
  });
  writeFileSync(join(outdir, 'LICENSES.txt'), licenses(Object.keys(metafile.inputs)));
}

/** Points the compiled modules at the bundle. Returns what they import, by the name of its file in the bundle. */
function redirectImports(dist: string, outdir: string): Record<string, string> {
  const entries: Record<string, string> = {};
  for (const file of globSync(join(dist, 'runtime', '**', '*.js'))) {
    writeFileSync(file, readFileSync(file, 'utf8').replace(libp2pImport, (_, specifier: string) => {
      const name = specifier.replace('@', '').replaceAll('/', '-');
      entries[name] = specifier;
      return `'${relative(dirname(file), join(outdir, name))}.js'`;
    }));
  }
  return entries;
}

function licenses(bundledFiles: readonly string[]): string {
  const packages = new Set(bundledFiles.flatMap((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []));
  const notices = [...packages].map((folder) => {
    const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
    const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string>;
    const texts = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copyright)/i.test(file)).map(read);
    return [`== ${name} ${version} (${license}) ==`, ...texts].join('\n\n');
  });
  return `${[...new Set(notices)].toSorted().join('\n\n')}\n`;
}
