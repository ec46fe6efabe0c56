import { line } from '../../core/text/printable-text.js';
import type {
  ModuleReport,
  SlotReport,
  TokenReport,
} from '../../core/pkcs11-libraries/module-report.js';
import { table } from '../../terminal/output.js';

/** Formats the result of `pkcs11 show` as human-readable text. */
export function moduleText(report: ModuleReport): string {
  const { library, description, manufacturer, version, cryptoki } = report;
  const head = line`${library}\n`;
  const about = line`${description} ${version} of ${manufacturer}, PKCS #11 ${cryptoki}`;
  const slots = report.slots.length === 0 ? ['no slots'] : report.slots.map(slotText);
  return [`${head.trimEnd()}\n${about}`, ...slots].join('\n\n');
}

function slotText({ id, description, token }: SlotReport): string {
  const head = line`slot ${String(id)}: ${description}`;
  if (!token) return `${head}, without a token`;
  if (!token.flags.includes('TOKEN_INITIALIZED')) return `${head}, with an uninitialized token`;
  return `${head}\n${tokenText(token)}`;
}

function tokenText(token: TokenReport): string {
  const { label, manufacturer, model, serial, flags, objects } = token;
  const about = line`token ${label}: ${model} of ${manufacturer}, serial ${serial}`;
  const mechanisms = token.mechanisms.map(({ name, min, max, uses }) => [
    name,
    max === 0 ? '' : `${min}–${max}`,
    // omit HW, because all tokens claim to be hardware
    uses
      .filter((use) => use !== 'HW')
      .join(' ')
      .toLowerCase()
      .replaceAll('_', '-'),
  ]);
  const rows = objects.map((object) => [object.class, object.type, object.label, object.id]);
  const more = token.isCut ? ['and more objects'] : [];
  return [
    about,
    `flags ${flags.join(' ')}`,
    '',
    table(['MECHANISM', 'KEY SIZE', 'USES'], mechanisms),
    '',
    rows.length === 0 ? 'no objects' : table(['OBJECT', 'TYPE', 'LABEL', 'ID'], rows),
    ...more,
  ].join('\n');
}
