// `npm run build`: compiles the package into lib/. npm also runs it, as `prepare`, before it packs a tarball and
// when it installs from a git URL.

import { execFileSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { extractDescriptions } from '../../runtime/api/descriptions.ts';
import { writeDashboard } from './dashboard.ts';
import { pruneDeclarations } from './declarations.ts';

process.chdir(join(import.meta.dirname, '..', '..'));

/** A release has no type declarations and no schema, and they take most of the build's time. */
const isForRelease = process.env['SHOAL_BUILD'] === 'release';

rmSync('lib', { recursive: true, force: true });
for (const project of ['tsconfig.build.json', ...globSync('sim/**/tsconfig.build.json')]) {
  execFileSync(
    join('node_modules', '.bin', 'tsc'),
    ['-p', project, '--noCheck', '--checkers', '1', '--declaration', String(!isForRelease)],
    { stdio: 'inherit' },
  );
}
for (const asset of globSync('sim/**/*.css')) cpSync(asset, join('lib', asset));
writeFileSync(join('lib', 'runtime', 'api', 'descriptions.json'), JSON.stringify(extractDescriptions()));
await writeDashboard('lib');
if (!isForRelease) {
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: Record<string, string> };
  const entryPoints = Object.values(manifest.exports).filter((file) => file.endsWith('.js'));
  pruneDeclarations('lib', entryPoints);
  writeFileSync(join('lib', 'scenario.schema.json'), execFileSync(process.execPath, ['sim/main.ts', 'schema']));
}
