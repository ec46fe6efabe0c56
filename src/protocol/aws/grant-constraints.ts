/** As in ListGrants. */
export interface GrantConstraints {
  readonly EncryptionContextEquals?: Readonly<Record<string, string>>;
  readonly EncryptionContextSubset?: Readonly<Record<string, string>>;
  readonly SourceArn?: string;
}

/** Says what a request must have for a grant to apply. Empty if the grant has no constraints. */
export function formatConstraints({
  constraints = {},
}: {
  readonly constraints?: GrantConstraints | undefined;
}): string {
  const { EncryptionContextEquals: equals, EncryptionContextSubset: subset } = constraints;
  const formatPairs = (context: Readonly<Record<string, string>>): string =>
    Object.entries(context)
      .map((pair) => pair.join('='))
      .join(', ');
  return [
    equals && `context is ${formatPairs(equals) || 'empty'}`,
    subset && `context includes ${formatPairs(subset) || 'anything'}`,
    constraints.SourceArn && `source is ${constraints.SourceArn}`,
  ]
    .filter(Boolean)
    .join('; ');
}
