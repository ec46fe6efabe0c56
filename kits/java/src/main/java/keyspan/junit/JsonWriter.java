package keyspan.junit;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Formats maps, lists, numbers and booleans as JSON. Any other value becomes a string. */
final class JsonWriter {
  private JsonWriter() {}

  static String format(Object value) {
    return switch (value) {
      case null -> "null";
      case Number _, Boolean _ -> value.toString();
      case Map<?, ?> map ->
          map.entrySet().stream()
              .map(entry -> quote(String.valueOf(entry.getKey())) + ":" + format(entry.getValue()))
              .collect(Collectors.joining(",", "{", "}"));
      case List<?> list ->
          list.stream().map(JsonWriter::format).collect(Collectors.joining(",", "[", "]"));
      default -> quote(value.toString());
    };
  }

  private static String quote(String text) {
    StringBuilder quoted = new StringBuilder("\"");
    for (char c : text.toCharArray()) {
      if (c < ' ' || c == '"' || c == '\\') {
        quoted.append("\\u%04x".formatted((int) c));
      } else {
        quoted.append(c);
      }
    }
    return quoted.append('"').toString();
  }
}
