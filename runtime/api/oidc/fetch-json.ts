// Asks an OpenID provider for JSON.

import { oidcLimits } from '../../../cluster/limits/oidc.ts';
import { fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import type { Fields } from '../../../cluster/objects/fields.ts';
import { fetchUrl } from '../../host/http/fetch.ts';
import type { FetchOptions } from '../../host/http/fetch.ts';

/** A GET, or a POST of the form. Rejects unless the answer is a 200 with JSON. */
export type FetchJson = (url: string, form?: Form) => Promise<Fields>;

export interface Form {
  readonly fields: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
}

export const jsonFetcher =
  (connection: Pick<FetchOptions, 'ca' | 'signal'>): FetchJson =>
  async (url, form) => {
    if (!url.startsWith('https://')) throw new Error(`${JSON.stringify(url)} is not an https URL`);
    const { status, body } = await fetchUrl(url, {
      ...connection,
      method: form ? 'POST' : 'GET',
      headers: {
        accept: 'application/json',
        ...(form && { 'content-type': 'application/x-www-form-urlencoded', ...form.headers }),
      },
      body: form && new URLSearchParams(form.fields).toString(),
      timeoutMs: oidcLimits.requestMs,
      bodyBytesMax: oidcLimits.responseBytesMax,
    }).catch((error: Error) => {
      throw new Error(`${url}: ${error.message}`);
    });
    const answer = parse(body.toString());
    if (status === 200 && answer !== null) return answer;
    const reason = textAt(answer, 'error_description') || textAt(answer, 'error');
    throw new Error(
      `${url} answered ${status === 200 ? 'with something other than JSON' : `${status} ${reason}`.trim()}`,
    );
  };

function parse(text: string): Fields | null {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return null;
  }
}
