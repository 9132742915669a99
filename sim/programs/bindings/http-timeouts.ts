// An HTTP server's `headersTimeout` and `requestTimeout`, which Node's parser would measure in real time.

import { override, replaceBinding } from './internals.ts';
import { clocks } from './kernel.ts';

interface Parser {
  [callback: number]: () => void;
  /** The last request whose headers are complete. */
  readonly incoming: object | null;
  initialize(...args: unknown[]): void;
}

interface Connections {
  /** Those that are new, or in the middle of a request. */
  active(): Parser[];
}

interface ParserBinding {
  readonly HTTPParser: { readonly prototype: Parser; readonly kOnMessageBegin: number };
  readonly ConnectionsList: { readonly prototype: Connections };
}

const requests = new WeakMap<Parser, { readonly startMs: number; readonly previous: object | null }>();

export function simulateHttpTimeouts(): void {
  replaceBinding<ParserBinding>('http_parser', ({ HTTPParser, ConnectionsList }) => {
    const { initialize } = HTTPParser.prototype;
    HTTPParser.prototype.initialize = function (...args) {
      initialize.apply(this, args);
      const begin = (): void => void requests.set(this, { startMs: clocks.nowMs, previous: this.incoming });
      this[HTTPParser.kOnMessageBegin] = begin;
      begin();
    };
    override(ConnectionsList.prototype, { expired });
    return {};
  });
}

/** A timeout of 0 never expires. Each request is returned once. */
function expired(this: Connections, headersMs: number, requestMs: number): Parser[] {
  return this.active().filter((parser) => {
    const request = requests.get(parser);
    if (request === undefined) return false;
    const lacksHeaders = parser.incoming === null || parser.incoming === request.previous;
    const limits = lacksHeaders ? [headersMs, requestMs] : [requestMs];
    return limits.some((ms) => ms > 0 && clocks.nowMs - request.startMs > ms) && requests.delete(parser);
  });
}
