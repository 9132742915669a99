// HTTPS requests to an OpenID provider, bounded in time and size. Redirects are not followed.

import { request } from 'node:https';
import type { Agent } from 'node:https';
import { oidcLimits } from '../../../cluster/limits/oidc.ts';
import { fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import type { Fields } from '../../../cluster/objects/fields.ts';

export interface Form {
  readonly fields: Readonly<Record<string, string>>;
  readonly authorization?: string;
}

/** A GET, or a POST of the form. Rejects unless the answer is a 200 with JSON. */
export async function fetchJson(url: string, agent: Agent, form?: Form): Promise<Fields> {
  if (!url.startsWith('https://')) throw new Error(`${JSON.stringify(url)} is not an https URL`);
  const { status, text } = await exchange(url, agent, form).catch((error: Error) => {
    throw new Error(`${url}: ${error.name === 'AbortError' ? 'no answer in time' : error.message}`);
  });
  const body = parse(text);
  if (status === 200 && body !== null) return body;
  const reason = textAt(body, 'error_description') || textAt(body, 'error');
  throw new Error(
    `${url} answered ${status === 200 ? 'with something other than JSON' : `${status} ${reason}`.trim()}`,
  );
}

function exchange(url: string, agent: Agent, form?: Form): Promise<{ status: number; text: string }> {
  const headers = {
    accept: 'application/json',
    ...(form === undefined ? {} : { 'content-type': 'application/x-www-form-urlencoded' }),
    ...(form?.authorization === undefined ? {} : { authorization: form.authorization }),
  };
  return new Promise((resolve, reject) => {
    const options = {
      agent,
      headers,
      method: form ? 'POST' : 'GET',
      signal: AbortSignal.timeout(oidcLimits.requestMs),
    };
    const outgoing = request(url, options, (response) => {
      let text = '';
      response
        .setEncoding('utf8')
        .on('error', reject)
        .on('end', () => resolve({ status: response.statusCode ?? 0, text }));
      response.on('data', (part: string) => {
        text += part;
        if (text.length > oidcLimits.responseBytesMax) response.destroy(new Error('the answer is too large'));
      });
    });
    outgoing.on('error', reject).end(form && new URLSearchParams(form.fields).toString());
  });
}

function parse(text: string): Fields | null {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return null;
  }
}
