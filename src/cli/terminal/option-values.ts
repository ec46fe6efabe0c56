import { InvalidArgumentError } from 'commander';

/** Parsers for option values. Each throws an error with a message for the user. */

export const fraction = (text: string): number => {
  const value = Number(text);
  if (text.trim() !== '' && value >= 0 && value <= 1) return value;
  throw new InvalidArgumentError('It must be a number from 0 to 1.');
};

export const integer =
  (min: number, max: number) =>
  (text: string): number => {
    const value = /^\d{1,9}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
  };

/** @param what describes a valid value, for the error message */
export const checked =
  (test: (text: string) => boolean, what: string) =>
  (text: string): string => {
    if (test(text)) return text;
    throw new InvalidArgumentError(`It must be ${what}.`);
  };

/** Collects the values of a repeatable option whose default is `[]`. */
export const each = (text: string, before: readonly string[]): readonly string[] => [
  ...before,
  text,
];
