// The reason that the JCE provider gets with an error, as text in the frame's options.

/** A reason starts with one of these if its return value has several causes. */
export const REASON_PREFIXES = {
  /** the call may succeed after a pause */
  THROTTLED: '[throttled] ',
  /** a rule or a limit forbids the call, so repeating it is useless */
  FORBIDDEN: '[forbidden] ',
} as const;

/** Ends the reason for a lost session or login, if the call may have had its effect. */
export const AFTER_THE_CALL = ' after the call';
