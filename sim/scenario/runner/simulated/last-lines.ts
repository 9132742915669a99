// A run that the simulator has to end has no report, so its error shows what the pods printed last.

import { printable } from '../../../../cluster/objects/records/nodes/node-failures.ts';
import { BadInputAtSeed } from '../../../world/artefact.ts';
import type { Cluster } from './cluster.ts';

const linesMax = 20;
const lineCharactersMax = 300;

export class LastLines {
  readonly #lines: string[] = [];

  follow({ world }: Cluster): void {
    world.pods.events.on('line', ({ pod, text }) => {
      if (this.#lines.push(`  ${pod.name}  ${printable(text, lineCharactersMax)}`) > linesMax) this.#lines.shift();
    });
  }

  addTo(error: unknown): unknown {
    if (!(error instanceof BadInputAtSeed) || this.#lines.length === 0) return error;
    return new BadInputAtSeed([error.message, "The pods' last lines:", ...this.#lines].join('\n'));
  }
}
