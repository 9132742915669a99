// The recording that is embedded in the page, and its clock.

import type { Recording } from '../data.ts';
import { timeText } from '../model.ts';
import { part } from './dom.ts';

export const embeddedRecording = await readRecording(part('recording'));

/** A scenario counts its time from the end of the set-up. */
export const originUs = embeddedRecording.pods?.originUs ?? 0;

export const clockText = (us: number): string => timeText(us - originUs);

async function readRecording(element: HTMLElement): Promise<Recording> {
  const text = element.textContent ?? '';
  if (element.getAttribute('type') === 'application/json') return JSON.parse(text) as Recording;
  const bytes = Uint8Array.fromBase64(text);
  const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
  return (await new Response(unpacked).json()) as Recording;
}
