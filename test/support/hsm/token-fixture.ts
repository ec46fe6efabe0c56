import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  loadModuleProfile,
  prepareTokenDirectory,
  quarantineTornFiles,
} from '../../../src/hsm/token/softhsm.js';
import { Token } from '../../../src/hsm/token/token.js';

/** A real SoftHSM token in its own directory. A process can have only one open at a time. */
export class TokenFixture implements Disposable {
  readonly directory: string;
  readonly profile = loadModuleProfile();
  readonly soPin: Uint8Array = Buffer.from('officer-pin');
  readonly userPin: Uint8Array = Buffer.from('user-pin');
  readonly pins = { soPin: this.soPin, userPin: this.userPin };
  token: Token;

  constructor() {
    this.directory = mkdtempSync(join(tmpdir(), 'keyspan-token-'));
    prepareTokenDirectory(this.directory);
    this.token = Token.open(this);
  }

  /** A token that is initialised and logged in. */
  static ready(): TokenFixture {
    const fixture = new TokenFixture();
    fixture.token.initialize({ label: 'fixture', ...fixture.pins });
    fixture.token.loginUser(fixture.userPin);
    return fixture;
  }

  /**
   * Closes the module, quarantines torn files and reopens the token, as a restart of the process
   * does.
   */
  restart(): string[] {
    this.token[Symbol.dispose]();
    return this.reopen();
  }

  /** The second half of `restart`, after the token was disposed. */
  reopen(): string[] {
    const swept = quarantineTornFiles(this.directory);
    this.token = Token.open(this);
    this.token.loginUser(this.userPin);
    return swept;
  }

  [Symbol.dispose](): void {
    this.token[Symbol.dispose]();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
