// The audit log that a peer was asked to keep: its policy read, its file opened. A peer that can't do as it
// was asked does not start.

import { readAuditPolicy } from '../../cluster/api/access/auditpolicy.ts';
import type { AuditPolicy } from '../../cluster/api/access/auditpolicy.ts';
import { openAuditLog } from '../api/audit.ts';
import type { AuditLog } from '../api/audit.ts';
import type { AuditSettings } from './settings.ts';
import { readYamlFile } from '../host/yaml-file.ts';

export type { AuditSettings } from './settings.ts';

export const maxSizeMBDefault = 100;

export interface Audit { readonly policy: AuditPolicy; readonly log: AuditLog }

export function openAudit(settings: AuditSettings | null, log: (line: string) => void): Audit | null {
  if (settings === null) return null;
  const { policyFile, logPath, maxSizeMB, maxBackups } = settings;
  const policy = readAuditPolicy(documentIn(policyFile));
  if (!('rules' in policy)) throw new Error(`${policyFile} is not a valid audit policy: ${policy.join('; ')}`);
  const bytesMax = (maxSizeMB === 0 ? maxSizeMBDefault : maxSizeMB) * 1024 * 1024;
  return { policy, log: openAuditLog({ path: logPath, bytesMax, backupsMax: maxBackups }, log) };
}

function documentIn(path: string): unknown {
  try {
    return readYamlFile(path);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new Error(`the audit policy can't be read: ${why}`);
  }
}
