// Tells a test template from a plain compose project.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Scenario } from '../../load.ts';
import type { Host, HostObserver } from '../../runner/crashes/host.ts';
import { templatesFolder } from '../../runner/template/commands.ts';

/** What shows before anything runs: an image with test commands, or a service that mounts them or signals by hand. */
export function showsTemplate({ manifests, linux }: Scenario): boolean {
  const roots = [...(linux?.images.values() ?? [])].map(({ root }) => root).filter((root) => root !== '');
  if (roots.some((root) => existsSync(join(root, templatesFolder)))) return true;
  return /\/opt\/antithesis\/test|antithesis_setup/.test(JSON.stringify(manifests.map(({ object }) => object)));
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
