// Tells a test template from a plain compose project.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Volumes } from '../../../programs/recording/volumes.ts';
import { PollingLoops } from '../../../programs/kernel/polling.ts';
import { BadInput, BadInputAtSeed } from '../../../world/artefact.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Scenario } from '../../file/load.ts';
import { fillNewVolumes } from '../../runner/crash-trial/course.ts';
import type { Host, HostObserver } from '../../runner/crash-trial/host.ts';
import type { PlannedPod } from '../../runner/crash-trial/project.ts';
import { withSession } from '../../runner/crash-trial/session.ts';
import type { Phase, Subject } from '../../runner/crash-trial/subject.ts';
import { templatesFolder } from '../../runner/template/commands.ts';

/** What shows before anything runs: an image with test commands, or a service that mounts them or signals by hand. */
export function showsTemplate({ manifests, linux }: Scenario): boolean {
  const roots = [...(linux?.images.values() ?? [])].map(({ root }) => root).filter((root) => root !== '');
  if (roots.some((root) => existsSync(join(root, templatesFolder)))) return true;
  return /\/opt\/antithesis\/test|antithesis_setup/.test(JSON.stringify(manifests.map(({ object }) => object)));
}

class OutOfPatience extends Error {}

/**
 * Runs the project for as long as a template may take to signal, but for at most `patienceMs` of real time.
 * Resolves to whether it came up and ran for all that time, and rejects with `BadInput` at a limit of the simulator.
 */
export async function runThroughSetUp(subject: Subject, given: HostObserver, patienceMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + patienceMs;
  function onPause(): void {
    given.onPause?.();
    if (performance.now() >= deadlineMs) throw new OutOfPatience();
  }
  const pollingLoops = new PollingLoops();
  const observer = { ...given, onPause };
  const setup = { subject, seed: subject.seed, startMs: 0, pollingLoops, observer };
  const firstStart = subject.phases[0] as Phase;
  function attempt(): Promise<boolean> {
    const volumes = new Volumes(subject.settings);
    subject.folders.fill(volumes);
    return withSession({ ...setup, volumes, doneJobs: new Set<PlannedPod>() }, async (session) => {
      await fillNewVolumes(session, firstStart, subject);
      const trouble = await session.boot(firstStart.project, undefined);
      await session.host.sleep(scenarioLimits.templateWaitMs);
      return trouble === undefined;
    });
  }
  try {
    return await pollingLoops.settle(attempt);
  } catch (error) {
    if (error instanceof OutOfPatience) return false;
    if (!(error instanceof BadInputAtSeed)) throw error;
    throw new BadInput(
      `a limit of the simulator was met while waiting for a test template's signal: ${error.message}\n` +
        'Note: with --step or --look, Shoal waits for no signal.',
    );
  }
}

/** Calls `onSign` if a running container has test commands, or uses the SDK. */
export function watchForTemplate(onSign: () => void): HostObserver {
  let current: Host | undefined;
  return {
    onBoot(host) {
      current = host;
      host.pods.events.on('sdk', onSign);
    },
    onActivity(activity) {
      if (activity.kind !== 'start') return;
      const { pod, container } = activity.program;
      const list = (): void =>
        current?.kernel.listFiles(pod, container, `${templatesFolder}/*/*`, (files) => files.length > 0 && onSign());
      current?.after(0, list);
    },
  };
}
