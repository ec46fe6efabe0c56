import { readFileSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { ObservedApplication } from '../observed-application.js';
import { Application } from '../server/application.js';

/** The tests that the kits have reported. */
export interface KitTests {
  findName(pid?: number, thread?: number): string | undefined;
}

const VARIABLE = 'PYTEST_CURRENT_TEST=';

/** Linux shows only the variables with which a process was started. */
function readInherited(application: ObservedApplication): string | undefined {
  const pid = application.program?.pid;
  const isHere = application instanceof Application && application.options.isLocal;
  if (!isHere || pid === undefined) return undefined;
  const variables = tryOr(() => readFileSync(`/proc/${pid}/environ`, 'utf8'), '').split('\0');
  return variables.find((one) => one.startsWith(VARIABLE))?.slice(VARIABLE.length);
}

/** Finds the test during which an application has made a call. */
export class TestNames {
  readonly #inherited = new WeakMap<ObservedApplication, string | undefined>();
  readonly #kits: KitTests | undefined;

  constructor(kits: KitTests | undefined) {
    this.#kits = kits;
  }

  find(application: ObservedApplication): string | undefined {
    if (!this.#inherited.has(application)) {
      this.#inherited.set(application, readInherited(application));
    }
    const name =
      application.pytestVariable ??
      this.#kits?.findName(application.program?.pid) ??
      this.#inherited.get(application);
    return name?.replace(/ \(call\)$/, '').slice(0, LIMITS.p11_check_test_name_max_chars);
  }
}
