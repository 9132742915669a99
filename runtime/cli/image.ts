// `shoal image push|list|remove`: the images that the cluster stores itself.

import { Option } from 'commander';
import type { Command } from 'commander';
import { imageStoreLimits } from '../../cluster/limits/image-store.ts';
import { isSha256, parseImageName, shortName } from '../../cluster/objects/records/images/image-name.ts';
import type { ImageName } from '../../cluster/objects/records/images/image-name.ts';
import { humanDuration } from '../../cluster/objects/values/time.ts';
import { imagesPath, repositoryPath } from '../../cluster/protocol/image-store.ts';
import type { ImageList } from '../../cluster/protocol/image-store.ts';
import { openClient } from '../client/requests.ts';
import { between, WrongCall } from './terminal/arguments.ts';
import { imageName, megabytes } from './image/image-words.ts';
import type { PushFlags } from './image/image-push.ts';
import { imageScope } from './image/image-scope.ts';
import type { ScopeFlags } from './image/image-scope.ts';
import { table } from '../client/table.ts';

export function addImageCommands(program: Command, clientFlags: (command: Command) => Command): void {
  const image = program.command('image').description('store images in the cluster, so that pods need no registry');
  clientFlags(
    image
      .command('push')
      .description('copy images from Docker or from archives to three nodes')
      .argument(
        '<image...>',
        'an image in your Docker, an archive from `docker save` or in OCI format, or - for standard input',
      )
      .option('--as <name>', "the name that pods will use (default: the image's own)")
      .option('--min-copies <n>', 'return once this many nodes have it (default: 3, or all that are up)', (text) =>
        between(text, 1, imageStoreLimits.copies),
      ),
  ).action(async (sources: string[], flags: PushFlags) => (await import('./image/image-push.ts')).push(sources, flags));
  clientFlags(
    image
      .command('list')
      .alias('ls')
      .description('list the pushed images and the nodes that have them')
      .addOption(new Option('-o, --output <format>').choices(['text', 'json']).default('text')),
  ).action(list);
  clientFlags(
    image
      .command('remove')
      .alias('rm')
      .description('remove pushed images and free their space')
      .argument('<name...>', 'NAME:TAG, or NAME@DIGEST to remove an image with all its tags')
      .option('-f, --force', 'remove it even if pods or revisions use it'),
  ).action(remove);
  for (const command of image.commands)
    command.option(
      '-n, --namespace <name>',
      "that namespace's own images (default: your kubeconfig's, unless you are an administrator)",
    );
}

const fetchList = async (flags: ScopeFlags): Promise<ImageList> =>
  openClient(flags).json<ImageList>('GET', `${imagesPath(await imageScope(flags, 'list'))}?all`);

async function list(flags: ScopeFlags & { readonly output: 'text' | 'json' }): Promise<void> {
  const found = await fetchList(flags);
  if (flags.output === 'json') return console.log(JSON.stringify(found, null, 2));
  if (found.items.length === 0) return console.error('No images have been pushed; see `shoal image push --help`.');
  const hasScopes = found.items.some(({ namespace }) => namespace !== undefined);
  const rows = found.items.flatMap(
    ({ tags, namespace = '(all)', repository, digest, createdAt, platforms, sizeBytes, copies, copiesWanted }) =>
      (tags.length > 0 ? tags : [{ name: `${repository}:<none>`, pushedAt: createdAt }]).map(({ name, pushedAt }) => [
        shortName(name),
        digest,
        platforms.join(','),
        megabytes(sizeBytes),
        humanDuration(Date.now() - Date.parse(pushedAt)),
        `${copies.length}/${copiesWanted}`,
        copies.join(','),
        ...(hasScopes ? [namespace] : []),
      ]),
  );
  console.log(
    table(
      ['NAME', 'DIGEST', 'PLATFORM', 'SIZE', 'AGE', 'COPIES', 'NODES', ...(hasScopes ? ['NAMESPACE'] : [])],
      rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1)),
    ),
  );
}

async function remove(texts: readonly string[], flags: ScopeFlags & { readonly force?: boolean }): Promise<void> {
  const client = openClient(flags);
  /** A digest may be shortened to 12 digits, as in Docker. */
  async function expand(text: string): Promise<ImageName> {
    const [, name = '', prefix] = /^(.+)@(sha256:[0-9a-f]{12,63})$/.exec(text) ?? [];
    if (isSha256(text) || /^sha256:[0-9a-f]{12,}$/.test(text))
      throw new WrongCall(`name the image too, as in NAME@${text}`);
    if (prefix === undefined || parseImageName(name) === null) return imageName(text);
    const { items } = await fetchList(flags);
    const [match, other] = items.filter(({ digest }) => digest.startsWith(prefix));
    if (match === undefined || other !== undefined)
      throw new Error(`${prefix} is not the digest of exactly one image; see \`shoal image list\``);
    return imageName(`${name}@${match.digest}`);
  }
  for (const { repository, tag, digest } of await Promise.all(texts.map(expand))) {
    const query = `${digest === null ? `tag=${tag}` : `digest=${digest}`}${flags.force === true ? '&force' : ''}`;
    const { untagged, deleted } = await client.json<{ untagged: string[]; deleted: string | null }>(
      'DELETE',
      `${repositoryPath(repository, await imageScope(flags, 'delete', repository))}?${query}`,
    );
    for (const name of untagged) console.log(`untagged ${shortName(name)}`);
    if (deleted !== null) console.log(`deleted ${deleted}`);
  }
}
