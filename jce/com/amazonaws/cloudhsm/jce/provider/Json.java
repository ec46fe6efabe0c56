package com.amazonaws.cloudhsm.jce.provider;

import java.util.StringJoiner;

/** Writes a JSON object, in ASCII so that it passes as a program's argument in any locale. */
final class Json {
  private final StringJoiner fields = new StringJoiner(",", "{", "}");

  /** Adds a string, a number, a boolean, an object or a list of objects, and omits null. */
  Json put(String name, Object value) {
    if (value != null) {
      fields.add(quote(name) + ':' + (value instanceof String ? quote((String) value) : value));
    }
    return this;
  }

  @Override
  public String toString() {
    return fields.toString();
  }

  private static String quote(String text) {
    StringBuilder quoted = new StringBuilder("\"");
    for (char c : text.toCharArray()) {
      boolean isPlain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
      quoted.append(isPlain ? String.valueOf(c) : String.format("\\u%04x", (int) c));
    }
    return quoted.append('"').toString();
  }
}
