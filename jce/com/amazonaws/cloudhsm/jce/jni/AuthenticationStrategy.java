package com.amazonaws.cloudhsm.jce.jni;

import java.util.Arrays;
import java.util.Objects;

/** The credentials of an HSM user. */
public class AuthenticationStrategy {
  private final String username;
  private final char[] password;

  private AuthenticationStrategy(String username, char[] password) {
    this.username = Objects.requireNonNull(username, "username");
    this.password = password.clone();
  }

  public static AuthenticationStrategy createUsernamePasswordStrategy(
      UserType userType, String username, char[] password) {
    Objects.requireNonNull(userType, "userType");
    return new AuthenticationStrategy(username, password);
  }

  /** Returns {@code user:password}. AWS's class does not have this method. */
  public char[] toKeyspanPin() {
    char[] pin =
        Arrays.copyOf((username + ':').toCharArray(), username.length() + 1 + password.length);
    System.arraycopy(password, 0, pin, username.length() + 1, password.length);
    return pin;
  }
}
