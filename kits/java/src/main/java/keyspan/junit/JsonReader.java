package keyspan.junit;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Parses Keyspan's replies, so that the kit adds no library to a project's class path. */
final class JsonReader {
  private final String text;
  private int position;

  private JsonReader(String text) {
    this.text = text;
  }

  static JsonObject parse(String text) {
    JsonReader reader = new JsonReader(text);
    try {
      return reader.readObject();
    } catch (NumberFormatException | IndexOutOfBoundsException error) {
      throw reader.syntaxError();
    }
  }

  private Object readValue() {
    return switch (peek()) {
      case '{' -> readObject();
      case '[' -> readArray();
      case '"' -> readString();
      case 't' -> readLiteral("true", true);
      case 'f' -> readLiteral("false", false);
      case 'n' -> readLiteral("null", null);
      default -> readNumber();
    };
  }

  private JsonObject readObject() {
    Map<String, Object> fields = new HashMap<>();
    expect("{");
    while (!accept("}")) {
      if (!fields.isEmpty()) {
        expect(",");
      }
      String name = readString();
      expect(":");
      fields.put(name, readValue());
    }
    return new JsonObject(fields);
  }

  private List<Object> readArray() {
    List<Object> items = new ArrayList<>();
    expect("[");
    while (!accept("]")) {
      if (!items.isEmpty()) {
        expect(",");
      }
      items.add(readValue());
    }
    return items;
  }

  private String readString() {
    StringBuilder value = new StringBuilder();
    expect("\"");
    for (char c = next(); c != '"'; c = next()) {
      value.append(c == '\\' ? readEscape() : c);
    }
    return value.toString();
  }

  private char readEscape() {
    char escaped = next();
    return switch (escaped) {
      case '"', '\\', '/' -> escaped;
      case 'b' -> '\b';
      case 'f' -> '\f';
      case 'n' -> '\n';
      case 'r' -> '\r';
      case 't' -> '\t';
      case 'u' -> {
        position += 4;
        yield (char) Integer.parseInt(text, position - 4, position, 16);
      }
      default -> throw syntaxError();
    };
  }

  private BigDecimal readNumber() {
    int start = position;
    while ("+-.0123456789eE".indexOf(text.charAt(position)) >= 0) {
      position++;
    }
    return new BigDecimal(text.substring(start, position));
  }

  private Object readLiteral(String literal, Object value) {
    expect(literal);
    return value;
  }

  private void expect(String token) {
    if (!accept(token)) {
      throw syntaxError();
    }
  }

  private boolean accept(String token) {
    skipWhitespace();
    boolean isNext = text.startsWith(token, position);
    if (isNext) {
      position += token.length();
    }
    return isNext;
  }

  private char peek() {
    skipWhitespace();
    return text.charAt(position);
  }

  private char next() {
    return text.charAt(position++);
  }

  private void skipWhitespace() {
    while (Character.isWhitespace(text.charAt(position))) {
      position++;
    }
  }

  private KeyspanException syntaxError() {
    return new KeyspanException(
        "KeyspanConnection", "Keyspan's reply is not valid JSON at character " + position + ".");
  }
}
