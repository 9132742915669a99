// What Docker and containerd must do alike with a registry's images, against a scripted registry on loopback.

import type { ServerResponse } from 'node:http';
import * as assert from 'uvu/assert';
import { makePod, nothing } from './engine.ts';
import type { EngineHarness } from './engine.ts';
import { scriptedRegistry, uniqueLayer } from './scripted-registry.ts';

async function startRegistry(stalls: boolean) {
  /** Downloads of the layer that have begun and that the engine hasn't hung up on. */
  const stalled = new Set<ServerResponse>();
  function intercept({ url }, response) {
    const [layer] = registry.layers;
    if (!stalls || !url.endsWith(layer.digest)) return false;
    stalled.add(response);
    response.on('close', () => stalled.delete(response)).writeHead(200, { 'Content-Length': layer.size });
    response.write(Buffer.alloc(10));
    return true;
  }
  const registry = await scriptedRegistry([await uniqueLayer()], { intercept });
  return { ...registry, stalled };
}

export function pullContract(it: (what: string, body: (harness: EngineHarness) => Promise<void>) => void): void {
  it('a container names its image by the digest in the registry', async (harness) => {
    const registry = await startRegistry(false),
      image = `${registry.repository}:1`;
    const { value: id } = await harness.call({ call: 'pull', image }).finally(registry.close);
    const { pod, sandbox } = await makePod(harness);
    await harness.call({
      call: 'create-container',
      container: { ...nothing, pod, sandbox, image, command: ['/none'] },
    });
    await harness.call({
      call: 'create-container',
      container: { ...nothing, pod, sandbox, name: 'local', command: ['/none'] },
    });
    const { list } = await harness.call({ call: 'list' });
    const refs = Object.fromEntries(list?.containers.map(({ name, imageRef }) => [name, imageRef]) ?? []);
    assert.is(refs.main, `${registry.repository}@${registry.digest}`);
    // Docker's containerd image store knows a digest for every image.
    if (process.env['SHOAL_TEST_IMAGE_STORE'] === 'containerd') assert.match(refs.local, 'shoal.test/busybox@sha256:');
    else assert.is(refs.local, undefined);
    await harness.call({ call: 'remove-sandbox', id: sandbox });
    await harness.call({ call: 'remove-image', id });
  });

  it('cancelled pulls give up their downloads, so that the next image arrives', async (harness) => {
    // Docker downloads three layers at a time.
    const stalling = await Promise.all([1, 2, 3].map(() => startRegistry(true))),
      working = await startRegistry(false);
    const credentials = [{ username: 'a', password: 'b' }];
    try {
      for (const { repository: op, stalled } of stalling) {
        harness.port().call(op, { call: 'pull', image: `${op}:1`, credentials });
        await harness.until('the download begins', () => stalled.size > 0);
      }
      for (const { repository: op } of stalling) {
        harness.port().cancel?.(op);
        await harness.until('the pull fails', () =>
          harness.events.some((event) => event.type === 'runtime-failed' && event.op === op),
        );
      }
      const { value: id } = await harness.call({ call: 'pull', image: `${working.repository}:1` });
      await harness.call({ call: 'remove-image', id });
      for (const { stalled } of stalling) {
        // Docker 20.10 closes an abandoned connection only when its next byte arrives.
        for (const response of stalled) response.write('x');
        await harness.until('the download is closed', () => stalled.size === 0);
      }
    } finally {
      for (const registry of [...stalling, working]) registry.close();
    }
  });
}
