// `npm run build`: compiles the package into dist/. npm also runs it, as `prepare`, before it packs a tarball and
// when it installs from a git URL.

import { execFileSync } from 'node:child_process';
import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { extractDescriptions } from '../../runtime/api/descriptions.ts';
import { bundleDependencies } from './bundle-dependencies.ts';
import { writeDashboard } from './dashboard.ts';
import { writeMovedModules } from './moved-modules.ts';

process.chdir(join(import.meta.dirname, '..', '..'));

rmSync('dist', { recursive: true, force: true });
for (const project of ['tsconfig.build.json', ...globSync('sim/**/tsconfig.build.json')]) {
  execFileSync(join('node_modules', '.bin', 'tsc'), ['-p', project, '--noCheck'], { stdio: 'inherit' });
}
for (const asset of globSync('sim/**/*.css')) cpSync(asset, join('dist', asset));
writeFileSync(join('dist', 'runtime', 'api', 'descriptions.json'), JSON.stringify(extractDescriptions()));
writeFileSync(join('dist', 'scenario.schema.json'), execFileSync(process.execPath, ['sim/main.ts', 'schema']));
bundleDependencies('dist');
await writeDashboard('dist');
writeMovedModules('dist');
