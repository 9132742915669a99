// Drives a real container runtime with promises, in one pod that is removed afterwards.

import { randomUUID } from 'node:crypto';
import { EventEmitter, on, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Dockerode from 'dockerode';
import { createContainerdRuntime } from '../../runtime/engines/containerd.ts';
import { createDockerRuntime } from '../../runtime/engines/docker.ts';
import { createProcessRuntime } from '../../runtime/engines/process.ts';
import { startContainerd } from '../containerd.ts';
import { busybox, makeBusybox } from '../docker.ts';

const adapters = { docker: createDockerRuntime, containerd: createContainerdRuntime, process: createProcessRuntime };

export async function withRuntime(kind, body, options = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-runtime-'));
  const pod = { namespace: 'contract', name: 'pod', uid: randomUUID() };
  const image = { docker: `shoal.test/busybox:${pod.uid}`, containerd: busybox, process: 'shoal.dev/host:1' }[kind];
  const daemon = kind === 'containerd' ? await startContainerd(join(dir, 'daemon')) : null;
  if (kind === 'docker') await makeBusybox(new Dockerode(), image);
  const events = new EventEmitter();
  const deliver = (event) => events.emit(event.op ?? event.stream ?? event.flow ?? event.type, event);
  const port = adapters[kind]({
    dir,
    deliver,
    owner: pod.uid,
    hostIP: '127.0.0.1',
    socket: daemon?.socket,
    network: null,
    ...options,
  });
  const abort = new AbortController();
  const deadline = setTimeout(() => abort.abort(), 180_000);

  async function call(request) {
    const op = randomUUID();
    port.call(op, request);
    const [{ failure, value }] = await once(events, op);
    if (failure !== undefined) throw new Error(`${failure.reason}: ${failure.message}`);
    return value;
  }

  /** Reads a log or flow to its end, or until `isEnough` returns true for the text so far. */
  async function collect(open, grant, isEnough) {
    const id = randomUUID();
    let text = '';
    open(id, 256 * 1024);
    for await (const [{ data, error }] of on(events, id, { signal: abort.signal })) {
      if (error) throw new Error(error);
      if (data === undefined) break;
      text += Buffer.from(data).toString();
      if (isEnough?.(text, id)) break;
      grant(id, data.length);
    }
    return text;
  }

  const sandbox = await call({
    call: 'create-sandbox',
    sandbox: { pod, attempt: 0, hostname: 'pod', hostNetwork: true, ports: [] },
  });
  const defaults = {
    pod,
    sandbox,
    image,
    attempt: 0,
    args: [],
    workingDir: '',
    env: [],
    stdin: false,
    tty: false,
    cpuRequestMilli: 0,
    cpuLimitMilli: 0,
    memoryLimitBytes: 0,
  };
  const create = (spec) => call({ call: 'create-container', container: { ...defaults, name: randomUUID(), ...spec } });
  try {
    await body({
      dir,
      port,
      image,
      call,
      sandbox,
      create,
      start: async (spec) => call({ call: 'start-container', id: await create(spec) }),
      log: (container, options, isEnough) =>
        collect(
          (id, credit) =>
            port.openLog(
              id,
              container,
              { follow: false, timestamps: false, tailLines: null, sinceMs: null, ...options },
              credit,
            ),
          port.logCredit,
          isEnough,
        ),
      exec: (container, script) =>
        collect(
          (id, credit) =>
            port.openFlow(
              id,
              {
                kind: 'exec',
                container,
                command: ['sh', '-c', script],
                stdin: false,
                stdout: true,
                stderr: true,
                tty: false,
              },
              credit,
            ),
          port.flowCredit,
        ),
    });
  } finally {
    await call({ call: 'remove-sandbox', id: sandbox });
    await port.close();
    await daemon?.close();
    clearTimeout(deadline);
    if (kind === 'docker') await new Dockerode().getImage(image).remove({ force: true });
    rmSync(dir, { recursive: true });
  }
}
