// Makes the copy of the example workflow that a release publishes. It names that release's npm package, so it needs no setup.

import { readFileSync } from 'node:fs';
import { parseDocument } from 'yaml';

export function workflowInstalling(packageUrl: string): string {
  if (!URL.canParse(packageUrl)) throw new Error(`"${packageUrl}" is not a URL`);
  const workflow = parseDocument(readFileSync(new URL('../../examples/check/workflow.yaml', import.meta.url), 'utf8'));
  workflow.setIn(['env', 'SHOAL_PACKAGE'], packageUrl);
  return workflow.toString({ lineWidth: 0 });
}
