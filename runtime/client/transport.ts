// The library's transport to a real cluster. When a server fails, later requests go to the next one.

import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpRequest, HttpResponse, Transport } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import type { Endpoint } from './kubeconfig.ts';
import { openRequest } from './open-request.ts';

export function createHttpTransport(endpoint: Endpoint): Transport {
  const { servers } = endpoint;
  let current = 0;

  function open({ method, path, body, contentType }: HttpRequest, signal: AbortSignal): Promise<IncomingMessage> {
    const tried = current;
    const failOver = (): void => {
      if (current === tried) current = (tried + 1) % servers.length;
    };
    return new Promise((resolve, reject) => {
      const server = servers[tried] ?? '';
      const headers = {
        accept: 'application/json',
        ...(contentType === undefined ? {} : { 'content-type': contentType }),
      };
      const outgoing = openRequest(endpoint, server, path, { method, headers, signal });
      let answered = false;
      outgoing.on('response', (response) => {
        answered = true;
        if (response.statusCode === 503) failOver();
        resolve(response);
      });
      outgoing.on('error', (error) => {
        if (!answered) failOver();
        reject(
          new Error(`cannot reach ${new URL(server).host}: ${signal.aborted ? 'no answer in time' : messageOf(error)}`),
        );
      });
      outgoing.end(body);
    });
  }

  async function send(request: HttpRequest, attempts: number): Promise<HttpResponse> {
    try {
      const response = await open(request, AbortSignal.timeout(sdkLimits.requestTimeoutMs));
      return { status: response.statusCode ?? 0, body: await text(response) };
    } catch (error) {
      if (attempts === 1) throw error;
      return send(request, attempts - 1);
    }
  }

  async function follow(path: string, onText: (text: string) => void, signal: AbortSignal): Promise<void> {
    const response = await open({ method: 'GET', path }, signal);
    for await (const chunk of response.setEncoding('utf8')) {
      if (response.statusCode !== 200 || signal.aborted) return;
      onText(chunk);
    }
  }

  return {
    // A write may have taken effect, so only reads are repeated.
    request: (request) => send(request, request.method === 'GET' ? servers.length : 1),
    stream(path, onText, onEnd) {
      const cancellation = new AbortController();
      const end = (): void => {
        if (!cancellation.signal.aborted) onEnd();
      };
      follow(path, onText, cancellation.signal).then(end, end);
      return () => cancellation.abort();
    },
  };
}
