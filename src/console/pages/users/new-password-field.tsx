import { TextField, type Bound } from '../components/fields.js';
import { checkNewPassword } from './user-rules.js';

interface Props extends Bound {
  readonly label: string;
  /** the user has the password already, so the rules for a new one do not apply */
  readonly isExisting?: boolean;
}

export const NewPasswordField = ({ isExisting, ...field }: Props) => (
  <TextField
    type="password"
    required
    problem={!isExisting && checkNewPassword(field.value)}
    {...field}
  />
);
