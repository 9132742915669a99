// Bundles libp2p, gRPC and dockerode into dist/vendor/. With their sources, source maps and browser builds they would take
// over 40 MB of each install. That is why package.json lists them as development dependencies.

import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { buildSync } from 'esbuild';

const bundledImport = /(?<=\bfrom |\bimport\()['"](dockerode|libp2p|protobufjs|@(?:grpc|libp2p|chainsafe|multiformats)\/[\w/-]+)['"]/g;

export function bundleDependencies(dist: string): void {
  const outdir = join(dist, 'vendor');
  const { metafile } = buildSync({
    entryPoints: redirectImports(dist, outdir),
    outdir, bundle: true, splitting: true, format: 'esm', platform: 'node', target: 'node24', metafile: true,
    // ssh2 falls back to JavaScript without these.
    external: ['*.node', 'cpu-features'],
    define: { __dirname: 'import.meta.dirname' },
    // The CommonJS modules among the dependencies require Node's built-in modules.
    banner: { js: "const require = globalThis.process.getBuiltinModule('module').createRequire(import.meta.url);" },
  });
  writeFileSync(join(outdir, 'LICENSES.txt'), licenses(Object.keys(metafile.inputs)));
}

/** Points the compiled modules at the bundle. Returns what they import, by the name of its file in the bundle. */
function redirectImports(dist: string, outdir: string): Record<string, string> {
  const entries: Record<string, string> = {};
  for (const file of globSync(join(dist, 'runtime', '**', '*.js'))) {
    writeFileSync(file, readFileSync(file, 'utf8').replace(bundledImport, (_, specifier: string) => {
      const name = specifier.replace('@', '').replaceAll('/', '-');
      entries[name] = specifier;
      return `'${relative(dirname(file), join(outdir, name))}.js'`;
    }));
  }
  return entries;
}

export function licenses(bundledFiles: readonly string[]): string {
  const packages = new Set(bundledFiles.flatMap((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []));
  const notices = [...packages].map((folder) => {
    const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
    const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string>;
    const texts = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copyright)/i.test(file)).map(read);
    return [`== ${name} ${version} (${license}) ==`, ...texts].join('\n\n');
  });
  return `${[...new Set(notices)].toSorted().join('\n\n')}\n`;
}
