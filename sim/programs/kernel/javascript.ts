// Runs a container's JavaScript program in a thread, with its package as its image.

import { resolve } from 'node:path';
import { env } from 'node:process';
import { sdkVariables } from '../../world/antithesis/environment.ts';
import { startThread } from '../bindings/thread.ts';
import { programLimits } from '../limits.ts';
import { Mailbox } from '../protocol/mailbox.ts';
import type { NodeFlag } from '../protocol/messages.ts';
import { hasParent, isSimulated, transformsTypes } from './command.ts';
import type { Command } from './command.ts';
import { assembleContainer, identityOf } from './container.ts';
import type { Container, ContainerPlan, KernelParts } from './container.ts';
import { layoutOf, usualPath } from './layout.ts';
import type { Channel } from './process.ts';
import { giveLastTurn, watchTurns } from './turns.ts';
import { namesIn } from './volume.ts';
import { newCoverageFile } from './coverage.ts';
import { compilerCallsFor } from './typescript.ts';

/** What tini's child usually gets. */
const childPid = 7;

export function startJavaScript(parts: KernelParts, plan: ContainerPlan, file: string, command: Command): Container {
  const { kernel, disks } = parts;
  const { spec } = plan.container;
  const identity = identityOf(kernel, plan);
  const givenTargets = (spec.mounts ?? []).map(({ target }) => resolve('/', target));
  const { imageRoot, cwd, inPackage } = layoutOf(file, spec.workingDir ?? '', givenTargets);
  const mounts = (spec.mounts ?? []).flatMap((given) => {
    const mount = disks.mount(plan.machine, plan.pod, spec.name, given);
    const alias = inPackage(resolve('/', given.target));
    return alias === undefined ? [mount] : [mount, { ...mount, target: namesIn(alias), aliasOf: mount }];
  });

  const compiler = compilerCallsFor(file, imageRoot);
  if (compiler === undefined && transformsTypes(spec)) {
    plan.report('note', 'has neither tsx nor ts-node installed, so Node.js only stripped its types');
  }

  function launch(): Channel {
    const { seed, hostname, ip } = identity;
    const isChild = plan.isExec || hasParent(spec) || spec.processesOf !== undefined || spec.hostPID === true;
    const coverageFile = newCoverageFile();
    const setup = {
      mailbox: new SharedArrayBuffer(programLimits.mailboxBytes),
      seed,
      outcomes: kernel.outcomes,
      pid: isChild ? childPid : 1,
      wallMs: plan.wallMs(),
      uptimeMs: plan.uptimeMs(),
      file,
      args: command.args,
      flags: command.flags.filter(isSimulated).map(([name, value]): NodeFlag => [name, inPackage(value) ?? value]),
      env: {
        PATH: usualPath,
        HOME: '/root',
        HOSTNAME: hostname,
        ...Object.fromEntries(spec.env.map((each) => [each.name, each.value])),
        ...sdkVariables,
      },
      cwd,
      imageRoot,
      mountTargets: givenTargets.flatMap((target) => [target, inPackage(target) ?? []].flat()),
      hostname,
      ip,
      uid: spec.security?.user ?? 0,
      bufferBytesMax: bufferBytesOf(spec.memoryLimitBytes),
      // Cached code has no counters.
      compileCache: coverageFile === undefined ? env['NODE_COMPILE_CACHE'] || undefined : undefined,
      hasCompiler: compiler !== undefined,
      coverageFile,
      debugging: kernel.watcher?.debuggingOf?.(plan.pod, spec.name),
    };
    const mailbox = new Mailbox(setup.mailbox);
    const thread = startThread(setup, heapBytesOf(spec.memoryLimitBytes));
    let needsLastTurn = coverageFile !== undefined || setup.debugging !== undefined;
    return {
      mailbox,
      awaitTurn: watchTurns(mailbox, thread, setup.bufferBytesMax, setup.debugging !== undefined),
      stop() {
        if (needsLastTurn) giveLastTurn(mailbox);
        needsLastTurn = false;
        return thread.stop();
      },
    };
  }

  const { container, start } = assembleContainer(parts, plan, identity, {
    mounts,
    imageRoot,
    cwd,
    launch,
    isSupervisor: false,
  });
  start(compiler);
  return container;
}

export const heapBytesOf = (memoryLimitBytes: number): number =>
  memoryLimitBytes === 0 ? programLimits.memoryBytes : Math.max(memoryLimitBytes, programLimits.heapBytesMin);

/** Buffers count until they are collected, so a small limit would stop healthy programs. */
export const bufferBytesOf = (memoryLimitBytes: number): number =>
  Math.max(memoryLimitBytes, programLimits.memoryBytes);
