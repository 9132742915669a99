// Definitions are now made when a document needs them, so there is nothing to prepare.

export function makeDefinitionsAhead(): void {}
