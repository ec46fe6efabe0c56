import { describe } from 'vitest';
import { MemoryStore } from '../../src/store/memory.js';
import { SqliteStore } from '../../src/store/sqlite/sqlite.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { testStore } from './store-suite.js';

describe('the memory store', () => testStore('memory', () => MemoryStore.open()));

describe('the sqlite store', () =>
  testStore('sqlite', () => SqliteStore.open(temporaryDirectory())));
