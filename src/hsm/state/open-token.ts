import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import {
  differsFromCopy,
  keepTokenFile,
  loadModuleProfile,
  quarantineTokens,
  restoreTokenFile,
} from '../token/softhsm.js';
import { Token } from '../token/token.js';
import type { Launch } from '../../protocol/hsm-launch.js';
import type { HsmLog } from './deferred-log.js';

interface Pins {
  readonly soPin: Buffer;
  readonly userPin: Buffer;
}

const expectsNewToken = ({ serial, isCopy }: Launch): boolean => serial === null && !isCopy;

/** Opens the token that the daemon expects. It never replaces a missing token. */
export function openToken(settings: Launch, pins: Pins, log: HsmLog): Token {
  const { directory } = settings;
  const restored = "the token's own file was damaged, and was restored from its copy";
  if (restoreTokenFile(directory)) log.warn({ directory }, restored);
  const token = Token.open({ profile: loadModuleProfile(), directory });
  try {
    return initializeAndLogin(token, settings, pins);
  } catch (error) {
    const isUnused = expectsNewToken(settings);
    if (!isUnused && !(isKeyspanError(error) && differsFromCopy(directory))) throw error;
    token[Symbol.dispose]();
    if (isUnused) {
      // the daemon stores a token's serial number before its first use
      log.warn({ err: error }, 'an unfinished token is quarantined');
      quarantineTokens(directory);
    } else if (restoreTokenFile(directory, { failedToOpen: true })) {
      log.warn({ directory, err: error }, restored);
    }
    const reopened = Token.open({ profile: loadModuleProfile(), directory });
    return initializeAndLogin(reopened, settings, pins);
  }
}

/** Initializes a new token if the daemon does not expect an existing one, then logs in. */
function initializeAndLogin(token: Token, settings: Launch, pins: Pins): Token {
  const { directory } = settings;
  const { initialized, serial } = token.info;
  if (expectsNewToken(settings) && !initialized) {
    token.initialize({ label: settings.hsm, ...pins });
  } else if (!initialized || (settings.serial !== null && serial !== settings.serial)) {
    const found = initialized ? `the token ${serial}` : 'no token';
    throw new KeyspanError('HsmDeviceError', `expected token ${settings.serial}, found ${found}`);
  }
  // must precede the login, which writes to the token file
  keepTokenFile(directory);
  const isDisputed = differsFromCopy(directory);
  // if both PINs work, it is the copy that is damaged
  if (isDisputed) token.loginOfficer(pins.soPin);
  token.loginUser(pins.userPin);
  if (isDisputed) keepTokenFile(directory, { replace: true });
  return token;
}
