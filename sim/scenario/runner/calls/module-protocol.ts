// What the simulator and the program that holds a user's module say to each other, as one line of JSON each.

export type ModuleRequest = FunctionCall | { readonly close: number };

export interface FunctionCall {
  readonly id: number;
  /** Calls with the same number share what the module's `connect` has returned, until a `close` names it. */
  readonly connection: number;
  readonly name: string;
  readonly variables: Readonly<Record<string, string>>;
}

export interface ModuleReply {
  readonly id: number;
  readonly outcome: 'returned' | 'returned false' | 'threw' | 'missing' | 'not loaded';
  /** The result, or the error. */
  readonly text: string;
}
