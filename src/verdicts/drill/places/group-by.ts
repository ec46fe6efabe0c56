/** Node.js 20 lacks `Map.groupBy`. */
export function groupBy<T>(items: readonly T[], findKind: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const kind = findKind(item);
    const members = groups.get(kind) ?? [];
    members.push(item);
    groups.set(kind, members);
  }
  return groups;
}
