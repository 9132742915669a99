// How `shoal access` records a grant: a ServiceAccount for each person, and bindings that carry its name as a label.

export const grantsNamespace = 'shoal-access';
export const personLabel = 'shoal.dev/access';

export const userNameOf = (person: string): string => `system:serviceaccount:${grantsNamespace}:${person}`;
