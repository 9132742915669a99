// What `shoal install` asks of a program that manages the host's firewall.

import type { FirewallNeeds } from './needs.ts';

/** Runs a program and returns its output. Rejects if it is missing or fails. */
export type Run = (program: string, ...args: string[]) => Promise<string>;

export interface FirewallChange {
  /** What `apply` lets in that it didn't before, for the operator to agree to. */
  readonly opens: readonly string[];
  /** Also removes Shoal's rules that are no longer needed. */
  apply(): Promise<void>;
}

export interface FrontEnd {
  readonly name: string;
  isActive(): Promise<boolean>;
  plan(needs: FirewallNeeds): Promise<FirewallChange>;
  /** Removes Shoal's rules and no others, even while the firewall is off. Returns whether there were any. */
  close(): Promise<boolean>;
}
