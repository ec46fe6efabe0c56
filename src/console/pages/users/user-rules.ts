// What CloudHSM's CLI allows, as messages for the fields. An empty field has no problem yet.
import { CLIENT_LIMITS } from '../../../core/limits/clients.js';
import { HSM_LIMITS } from '../../../core/limits/hsm.js';

const { cli_password_min_chars: MIN, cli_password_max_chars: MAX } = CLIENT_LIMITS;
const { hsm_user_name_max_chars: NAME_MAX } = HSM_LIMITS;

export const checkUserName = (name: string): string | false =>
  (/\W/.test(name) || name.length > NAME_MAX) &&
  `A name has up to ${NAME_MAX} characters: the letters A to Z and a to z, digits and _.`;

export function checkNewPassword(password: string): string | false {
  if (password.includes(':')) return 'A password cannot have a colon.';
  const fits = password === '' || (password.length >= MIN && password.length <= MAX);
  return !fits && `A password has ${MIN} to ${MAX} characters.`;
}
