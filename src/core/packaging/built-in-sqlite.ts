import { isBuiltin } from 'node:module';

/** Whether Node.js has built-in SQLite, as it does from 22.13. */
export const hasBuiltInSqlite = (): boolean => isBuiltin('node:sqlite');
