import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { hasBuiltInSqlite } from '../../../src/core/packaging/built-in-sqlite.js';

test('reports whether Node.js can load its built-in SQLite', () => {
  const load = (): unknown => createRequire(import.meta.url)('node:sqlite');
  if (hasBuiltInSqlite()) expect(load()).toHaveProperty('DatabaseSync');
  else expect(load).toThrow('No such built-in module');
});
