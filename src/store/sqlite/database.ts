export type SqlValue = null | number | string | Uint8Array;

export interface Statement<Parameters extends SqlValue[], Row> {
  get(...parameters: Parameters): Row | undefined;
  all(...parameters: Parameters): Row[];
  run(...parameters: Parameters): unknown;
}

/** The part of SQLite's API that the store uses, with types for each statement. */
export interface Database {
  exec(sql: string): unknown;
  prepare<Parameters extends SqlValue[], Row>(sql: string): Statement<Parameters, Row>;
  close(): unknown;
}
