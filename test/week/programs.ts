// Stand-ins for the programs that commands run on the owner's computer: Compose, Docker and restic.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { stringify } from 'yaml';
import { repository } from './cluster.ts';
import { composeFileOf } from './shop.ts';

const success = (output) => ({ code: 0, output, errors: '', timedOut: false });
const failure = (errors) => ({ code: 1, output: '', errors, timedOut: false });

const digestOf = (image) => `sha256:${createHash('sha256').update(image).digest('hex')}`;

/**
 * Answers for a computer whose compose file is that of `release`. Its Docker has no images and no volumes, and every
 * registry has every image. Throws for a call that has no stand-in.
 */
export function answerProgram([program, ...args], { input, env }, { release, snapshots }) {
  // A file that is a function runs the real Compose, except where that would ask a registry.
  if (typeof release?.file === 'function' && args[0] === 'compose' && !args.includes('--resolve-image-digests'))
    return release.file(args.slice(1), { input, env });
  if (program === 'docker' && args[0] === 'compose')
    return compose(args, input, release.file ?? composeFileOf(release));
  if (program === 'docker' && args[1] === 'inspect') return failure(`no such ${args[0]}`);
  if (program === 'restic' && args.includes('config')) return success(JSON.stringify({ id: repository.id }));
  if (program === 'restic' && args.includes('snapshots'))
    return success(JSON.stringify([...snapshots.repository.keys()].map((id) => ({ id }))));
  throw new Error(`there is no stand-in for \`${program} ${args.join(' ')}\``);
}

const isInstalled = ([program, ...args]) => spawnSync(program, [...args, 'version']).status === 0;
let composeCommand;

export function realCompose(args, { input = [], env }) {
  composeCommand ??= [['docker', 'compose'], ['docker-compose']].find(isInstalled);
  if (composeCommand === undefined) throw new Error('this needs Docker Compose');
  const [program, ...prefix] = composeCommand;
  const result = spawnSync(program, [...prefix, ...args], { input: input.join(''), env, encoding: 'utf8' });
  return { code: result.status, output: result.stdout, errors: result.stderr, timedOut: false };
}

function compose(args, input, file) {
  if (args.includes('version')) return success('2.40.0\n');
  if (args.includes('--environment')) return success('');
  if (args.includes('--services')) return success(Object.keys(file.services).join('\n'));
  if (!args.includes('--resolve-image-digests')) return success(stringify(file, { aliasDuplicateObjects: false }));
  const { image } = JSON.parse(input[0]).services.image;
  return success(`image: ${image}@${digestOf(image)}\n`);
}
