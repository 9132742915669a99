// Somebody who alone writes in two namespaces, and keeps a book of what there must be: makes objects of some
// kinds, changes them in every way that the API has, takes them away one by one and many at once; and looks
// after them through any peer, by name, by selector, page by page, by watches that begin without a list.
// Whatever he finds goes to his book, and so does a refusal, for nobody else is in his way.
//
// What always holds: he does one thing after the other, so that there is one thing that he can find; what he
// leaves behind needs nobody's care.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import { createBook, hear } from '../../world/check/api/books.ts';
import type { Book, Fate, Found, Heard } from '../../world/check/api/books.ts';
import type { Report } from '../../world/check/oracle.ts';
import { belongings, drawWords } from './belongings.ts';
import type { Belonging } from './belongings.ts';
import { isFinal, messageOf } from './client.ts';
import type { Call, Result, UserClient, UserOptions } from './client.ts';
import { drawTerm, picks, selectorOf } from './selecting.ts';
import type { Labels, Term } from './selecting.ts';
import { saidOf, toldAs, withHead, wordings } from '../../world/check/api/wording.ts';
import type { Fields } from '../../world/check/api/wording.ts';

export interface BookkeeperOptions extends UserOptions {
  /** Two, of which one begins as the other does. */
  readonly homes: readonly string[];
  readonly report: Report;
}

/** His objects of one kind in one namespace. */
interface Shelf {
  readonly home: string;
  readonly what: Belonging;
  readonly path: string;
  readonly book: Book;
  /** A label of all that he makes: what is deleted together is of one season. */
  season: number;
}

type Done = () => void;

const thinkMsMax = 2_500, retryMsMax = 1_500, lingerMsMax = 800, patienceMs = 5_000;
const doubtsMax = 60, pageMax = 8;
/** Every namespace is given this one. */
const given = 'kube-root-ca.crt';
const part = 'books/part';

export function startBookkeeper(client: UserClient, options: BookkeeperOptions): void {
  const { homes, report, untilMs, nowMs } = options, { random, name: who } = client;
  const shelves = homes.flatMap((home) => belongings.map((what): Shelf => ({
    home, what, path: `/api/v1/namespaces/${home}/${what.plural}`, book: createBook(report), season: 1,
  })));
  let marks = 0;
  /** The revision of his last writes; 0: he was not told. */
  let newest = 0;

  // ── writes ─────────────────────────────────────────────────────────────────────────────────────────────

  /** One attempt: whatever comes of it goes into the book. */
  function tell(shelf: Shelf, call: Call, name: string, said: Fields | null, done: Done): void {
    const ended = shelf.book.begin(new Map([[name, said]]));
    newest = 0;
    const unheard = (): void => {
      ended('refused');
      done();
    };
    client.call({ ...call, unheard }, (result) => {
      ended(fateOf(result));
      if (result !== null) answered(shelf, call, said === null ? null : name, result);
      done();
    });
  }

  /** `name`: of what is there now, if it was done. */
  function answered(shelf: Shelf, call: Call, name: string | null, result: Result): void {
    const { status, object, peer } = result;
    if (isFinal(result) && status !== 429 && status !== 503) {
      return report('finds-its-own', `${who} expected ${call.method} ${call.path} ${JSON.stringify(call.body)} to `
        + `succeed on ${peer}, but got: ${messageOf(result)}`);
    }
    if (status >= 300 || name === null) return;
    newest = Math.max(newest, Number(object.metadata.resourceVersion));
    shelf.book.read(found(shelf, [object]), (each) => each === name, `${who}, in the reply to its write on ${peer},`);
  }

  /** Makes it, or changes what is there. */
  function write(shelf: Shelf, name: string, done: Done): void {
    const { what: { head, shapes, draw }, path, book, home } = shelf, before = book.sure(name);
    const taken = JSON.stringify(shelves.filter(({ what }) => what === shelf.what)
      .map((each) => each.book.possible()));
    const drawn = before === undefined ? null
      : draw({ random, before, isFree: (number) => !taken.includes(`${JSON.stringify(number)}`) });
    if (before === undefined || drawn === null) return done();
    const { season = String(shelf.season) } = before === null ? {} : labelsOf(before);
    const labels = { ...drawWords(random, ['tier', part]), season, mark: String(marks += 1) };
    const said = saidOf(shapes, { ...drawn, metadata: { labels } });
    const whole = { ...head, metadata: { name, namespace: home } };
    const how = wordings[random.below(wordings.length)] ?? 'whole';
    const call: Call = before === null ? { method: 'POST', path, body: withHead(whole, said) }
      : { ...toldAs(how, shapes, whole, before, said), path: `${path}/${name}` };
    tell(shelf, call, name, said, done);
  }

  function remove(shelf: Shelf, name: string, done: Done): void {
    if (typeof shelf.book.sure(name) !== 'object' || shelf.book.sure(name) === null) return done();
    tell(shelf, { method: 'DELETE', path: `${shelf.path}/${name}` }, name, null, done);
  }

  /** All that a selector picks goes at once, while some of it is being changed: it goes all the same. */
  function clear(shelf: Shelf, done: Done): void {
    const { book, path } = shelf, ofSeason = termOf('season', [String(shelf.season)]);
    const terms = [ofSeason, ...someTerms()], all = together(done), cleared = all();
    const sure = (some: readonly Term[]): readonly string[] => book.names().filter((name) => {
      const said = book.sure(name) ?? null;
      return said !== null && picks(some, labelsOf(said));
    });
    const chosen = sure(terms);
    for (const name of book.names()) if (book.sure(name) === undefined) lose(shelf, name);
    const ended = book.begin(new Map(chosen.map((name) => [name, null])));
    newest = 0;
    client.call({ method: 'DELETE', path, query: queryOf(terms) }, (result) => {
      const isDone = result?.status === 200;
      ended(isDone ? 'done' : 'unknown');
      if (!isDone) {
        // It may come late, and take what it finds by then.
        for (const name of sure([ofSeason])) lose(shelf, name);
        shelf.season += 1;
      }
      cleared();
    });
    for (const name of chosen.slice(0, random.below(4))) disturb(shelf, name, all());
  }

  /** Nobody knows any more what becomes of it: it may be gone, too. */
  const lose = ({ book }: Shelf, name: string): void => book.begin(new Map([[name, null]]))('unknown');

  /** Changes what is on its way out. */
  function disturb(shelf: Shelf, name: string, done: Done): void {
    const annotations = { changed: String(marks += 1) };
    client.later(random.below(8), () => client.call({
      method: 'PATCH', patch: 'merge', path: `${shelf.path}/${name}`, body: { metadata: { annotations } },
    }, done));
  }

  // ── reads ──────────────────────────────────────────────────────────────────────────────────────────────

  const found = ({ home, what }: Shelf, items: readonly KubeObject[]): readonly Found[] =>
    items.filter(({ metadata }) => metadata.name !== given).map((item) => ({
      name: `${item.metadata.namespace === home ? '' : `${item.metadata.namespace}/`}${item.metadata.name}`,
      said: saidOf(what.shapes, item as unknown as Fields),
    }));

  function look(shelf: Shelf, name: string, done: Done): void {
    client.call({ method: 'GET', path: `${shelf.path}/${name}`, query: sinceLast() }, (result) => {
      if (result?.warning === null && (result.status === 200 || result.status === 404)) {
        const items = result.status === 200 ? [result.object] : [];
        shelf.book.read(found(shelf, items), (each) => each === name, `${who} on ${result.peer}`);
      }
      done();
    });
  }

  function list(shelf: Shelf, done: Done): void {
    const terms = someTerms(), limit = random.chance(1, 2) ? `limit=${random.between(1, pageMax)}` : '';
    const page = (more: string, before: readonly KubeObject[]): void => {
      client.call({ method: 'GET', path: shelf.path, query: queryOf(terms, limit, more) }, (result) => {
        if (result === null || result.status !== 200 || result.warning !== null) return done();
        const { metadata, items: some } = result.object as unknown as List, items = [...before, ...some];
        const { continue: token = '' } = metadata;
        if (token !== '') return page(`continue=${encodeURIComponent(token)}`, items);
        shelf.book.read(found(shelf, items), (_, said) => picks(terms, labelsOf(said)),
          `${who}, listing ${shelf.path}?${queryOf(terms, limit)} on ${result.peer},`);
        done();
      });
    };
    page(sinceLast(), []);
  }

  /** A watch that begins with what there is; it may tell of what was once, if that is all that is asked. */
  function stream(shelf: Shelf, done: Done): void {
    const terms = someTerms(), isAny = random.chance(1, 3);
    const first: KubeObject[] = [], heard: Heard = new Map();
    const begins = 'sendInitialEvents=true&resourceVersionMatch=NotOlderThan';
    const query = queryOf(terms, 'watch=1&allowWatchBookmarks=true',
      ...isAny ? ['resourceVersion=0'] : [begins, sinceLast()]);
    const reader = `${who}, watching ${shelf.path}?${query},`;
    let isJudged = !isAny, isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      open.close();
      done();
    };
    const open = client.watch(shelf.path, query, {
      opened(warning) { isJudged &&= warning === null; },
      line(text) {
        const { type, object } = JSON.parse(text) as { readonly type: string; readonly object: KubeObject };
        if (isOver || type === 'ERROR') return end();
        if (type !== 'BOOKMARK') {
          first.push(object);
          return hear(report, heard, type, object.metadata, reader);
        }
        if (isJudged) {
          shelf.book.read(found(shelf, first), (_, said) => picks(terms, labelsOf(said)), reader);
        }
        isJudged = false;
        client.later(random.below(lingerMsMax), end);
      },
      ended: end,
    }, end);
    client.later(isAny ? random.below(lingerMsMax) : patienceMs, end);
  }

  /** Nothing, or that it must not be older than his last write. */
  const sinceLast = (): string =>
    newest > 0 && random.chance(1, 3) ? `resourceVersion=${newest}` : '';

  const someTerms = (): readonly Term[] => ['tier', part].filter(() => random.chance(1, 2))
    .map((key) => drawTerm(random, key, ['1', '2']));

  // ── his day ────────────────────────────────────────────────────────────────────────────────────────────

  function moveIn(left: readonly string[]): void {
    const [home] = left;
    if (home === undefined) return furnish();
    if (nowMs() >= untilMs) return;
    const body = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: home } };
    client.call({ method: 'POST', path: '/api/v1/namespaces', body }, (result) => {
      if (result?.status === 201 || result?.status === 409) return moveIn(left.slice(1));
      client.later(random.between(100, retryMsMax), () => moveIn(left));
    });
  }

  /** Many at once: so many that they are more than one node of a tree holds. */
  function furnish(): void {
    const all = together(next), begun = all();
    for (const shelf of shelves) {
      for (let n = random.between(1, shelf.what.room); n > 0; n -= 1) write(shelf, `own-${n}`, all());
    }
    begun();
  }

  function next(): void { client.later(random.below(thinkMsMax), act); }

  function act(): void {
    const shelf = shelves[random.below(shelves.length)];
    if (shelf === undefined || nowMs() >= untilMs || shelf.book.doubts() > doubtsMax) return;
    const name = `own-${random.between(1, shelf.what.room + shelf.book.doubts())}`;
    const what = random.below(12);
    // What was just written is best looked for at once.
    const then = (): void => { if (random.chance(1, 3)) next(); else see(shelf, name, next); };
    if (what < 5) write(shelf, name, then);
    else if (what < 6) remove(shelf, name, then);
    else if (what < 7) clear(shelf, then);
    else see(shelf, name, next);
  }

  function see(shelf: Shelf, name: string, done: Done): void {
    const how = random.below(4);
    if (how === 0) look(shelf, name, done);
    else if (how === 1) stream(shelf, done);
    else list(shelf, done);
  }

  client.later(random.below(thinkMsMax), () => moveIn(homes));
}

interface List {
  readonly metadata: { readonly continue?: string };
  readonly items: readonly KubeObject[];
}

function fateOf(result: Result | null): Fate {
  if (result === null) return 'unknown';
  return result.status < 300 ? 'done' : isFinal(result) ? 'refused' : 'unknown';
}

const labelsOf = (said: Fields): Labels => (said['metadata'] as { readonly labels: Labels }).labels;

const termOf = (key: string, values: readonly string[]): Term => ({ key, op: '=', values });

const queryOf = (terms: readonly Term[], ...parts: readonly string[]): string =>
  [terms.length === 0 ? '' : `labelSelector=${encodeURIComponent(selectorOf(terms))}`, ...parts]
    .filter((text) => text !== '').join('&');

/** Each call gives what one task is to say when it is over; after the last, `done`. */
function together(done: Done): () => Done {
  let left = 0;
  return () => {
    left += 1;
    return () => { if ((left -= 1) === 0) done(); };
  };
}
