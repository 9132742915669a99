// Tells what happened to one value of the ledger: who sent it, who acknowledged it, who last saw it, and who missed it.

import { fromServer } from './history.ts';
import type { Anomaly, StoryEvent } from './history.ts';
import { isAbsent, isAcknowledged } from './ledger.ts';
import type { Entry, Evidence, Read, Sighting } from './ledger.ts';

export class ValueStories {
  readonly #viewNames: readonly string[];

  constructor(viewNames: readonly string[]) {
    this.#viewNames = viewNames;
  }

  ofEvidence(evidence: Evidence): Anomaly {
    const { kind, read, entry } = evidence;
    const sending = entry === undefined ? [] : sendingOf(entry);
    const span = { kind, sinceMs: entry?.sentMs ?? read.calledMs, atMs: read.returnedMs };
    if (evidence.kind === 'foreign') {
      const owner = entry === undefined ? 'nobody has sent' : `was added to ${entry.key}`;
      return {
        ...span,
        summary: `a read of ${read.key} returned ${evidence.value}, which ${owner}`,
        sinceMs: read.calledMs,
        story: [...sending, this.#reading(read, `gets ${evidence.value}`)],
      };
    }
    const { value } = evidence.entry;
    if (evidence.kind === 'doubled') {
      const times = read.values.filter((each) => each === value).length;
      const story = [...sending, this.#reading(read, `gets it ${times} times`)];
      return { ...span, summary: `${value} was sent once, but shows ${times} times`, story };
    }
    const { last, missedBy = read } = evidence.before;
    return {
      kind,
      summary: `${value} ${pastOf(evidence.entry)}, but a later read lacked it for a while`,
      sinceMs: last?.calledMs ?? span.sinceMs,
      atMs: missedBy.returnedMs,
      story: [...sending, ...this.#sighted(last), this.#missing(missedBy), this.#reading(read, 'sees it')],
    };
  }

  /** For values that the last reads still lack, in all views or in some. It tells of the one that went missing first. */
  ofAbsent(kind: 'lost' | 'partial', entries: readonly Entry[]): Anomaly {
    const entry = entries.reduce((a, b) => (missedAtMs(b) < missedAtMs(a) ? b : a));
    const views = this.#viewNames.filter((_, view) => isAbsent(entry.sightings[view] as Sighting));
    const fate = kind === 'lost' ? lossOf(entry) : `shows elsewhere, but not in ${views.join(' or ')}`;
    const others = entries.length > 1 ? `, like ${entries.length - 1} more` : '';
    const lastSeen = entry.sightings.find(isAbsent)?.last;
    return {
      kind,
      summary: `${entry.value} ${fate}${others}`,
      sinceMs: lastSeen?.calledMs ?? entry.sentMs,
      atMs: missedAtMs(entry),
      story: this.of(entry),
    };
  }

  of(entry: Entry): StoryEvent[] {
    const reads = entry.sightings.flatMap((sighting) => {
      const { first, last, missedBy, overtakenIn, lastLackedIn } = sighting;
      if (!isAbsent(sighting)) return first === undefined ? [] : this.#reading(first, 'sees it');
      const firstMiss = missedBy ?? overtakenIn;
      const lastMiss = lastLackedIn === firstMiss ? undefined : lastLackedIn;
      return [
        ...this.#sighted(last),
        ...(firstMiss === undefined ? [] : [this.#missing(firstMiss)]),
        ...(lastMiss === undefined ? [] : [this.#reading(lastMiss, 'still does not see it')]),
      ];
    });
    return [...sendingOf(entry), ...reads];
  }

  #sighted(read: Read | undefined): StoryEvent[] {
    return read === undefined ? [] : [this.#reading(read, 'is the last to see it')];
  }

  #missing(read: Read): StoryEvent {
    return this.#reading(read, read.values.length === 0 ? 'gets nothing' : 'gets other values, but not this one');
  }

  #reading(read: Read, outcome: string): StoryEvent {
    const view = this.#viewNames.length > 1 ? ` with ${this.#viewNames[read.view]}` : '';
    const text = `client ${read.client} reads ${read.key}${fromServer(read)}${view}, and ${outcome}`;
    return { atMs: read.returnedMs, text };
  }
}

function sendingOf({ value, key, sentMs, add }: Entry): StoryEvent[] {
  if (add === undefined) return [{ atMs: sentMs, text: `a client sends ${value} for ${key}` }];
  const { client, calledMs, returnedMs, server = 'the application', error } = add;
  const answer = error === undefined ? `${server} acknowledges it` : `client ${client} gets an error: ${error}`;
  return [
    { atMs: calledMs, text: `client ${client} sends ${value} for ${key}` },
    { atMs: returnedMs, text: answer },
  ];
}

const pastOf = (entry: Entry): string => (isAcknowledged(entry) ? 'was acknowledged' : 'had been read');

function lossOf(entry: Entry): string {
  const wasSeen = entry.sightings.some(({ first }) => first !== undefined);
  return `${pastOf(entry)}, but ${wasSeen ? 'is gone' : 'no read ever showed it'}`;
}

/** The first sign that it is missing. */
function missedAtMs({ sightings, sentMs }: Entry): number {
  const signs = sightings.filter(isAbsent).map((each) => each.missedBy ?? each.overtakenIn ?? each.lastLackedIn);
  return Math.min(...signs.map((read) => read?.returnedMs ?? sentMs));
}
