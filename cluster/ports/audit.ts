// The port for the audit log.

/** Whole lines for the audit log, in order. Takes them at once; what can't be written is counted and told. */
export interface AuditPort {
  write(line: string): void;
}
