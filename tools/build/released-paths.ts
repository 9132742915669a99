// Writes dist/: every path of release 29db0dd's package, with the names that it exported then. The code itself is in
// lib/, which the package doesn't export, so that a new module is no promise.

import { cpSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { releasedModules } from './released-modules.ts';

/** That release bundled these packages into dist/vendor/. */
const vendored = [
  '@chainsafe/libp2p-yamux',
  '@chainsafe/libp2p-yamux/stream',
  '@libp2p/crypto/keys',
  '@libp2p/gossipsub',
  '@libp2p/peer-id',
  '@libp2p/tcp',
  '@libp2p/tls',
  '@multiformats/multiaddr',
  'libp2p',
];
const vendoredCommonJs = ['@grpc/grpc-js', 'dockerode', 'protobufjs'];

export function writeReleasedPaths(lib: string, dist: string): void {
  for (const { path, sources } of releasedModules()) {
    const file = join(dist, path.replace(/\.ts$/, ''));
    const reexport = (names: readonly string[], from: string): string =>
      `export { ${names.join(', ')} } from '${relative(dirname(file), join(lib, from.replace(/\.ts$/, '.js')))}';\n`;
    write(`${file}.js`, sources.map((source) => reexport(source.values, source.path)).join(''));
    write(`${file}.d.ts`, sources.map((source) => reexport([...source.values, ...source.types], source.path)).join(''));
  }
  for (const name of [...vendored, ...vendoredCommonJs]) {
    write(
      join(dist, 'vendor', `${name.replace('@', '').replaceAll('/', '-')}.js`),
      `export ${vendored.includes(name) ? '*' : '{ default }'} from '${name}';\n`,
    );
  }
  const data = [
    'cluster/api/kinds/*.json',
    'cluster/timezones/data.json',
    'sim/page/style.css',
    'runtime/dashboard/public/*',
  ];
  for (const file of globSync(data, { cwd: lib })) cpSync(join(lib, file), join(dist, file));
  cpSync(join(lib, 'runtime/api/descriptions.json'), join(dist, 'runtime/descriptions.json'));
}

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
