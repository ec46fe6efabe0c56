package keyspan.junit;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The JSON of Keyspan's interface, so that the kit adds no library to a project's class path. */
final class Json {
  private static final Pattern TOKEN =
      Pattern.compile("\"(?:[^\"\\\\]++|\\\\.)*+\"|[\\[\\]{}]|[\\w.+-]+");
  private static final Pattern ESCAPE = Pattern.compile("\\\\(?:u(\\w{4})|(.))");

  private Json() {}

  static String format(Object value) {
    if (value instanceof Map<?, ?> map) {
      return map.entrySet().stream()
          .map(entry -> format(entry.getKey()) + ":" + format(entry.getValue()))
          .collect(Collectors.joining(",", "{", "}"));
    }
    if (value instanceof List<?> list) {
      return list.stream().map(Json::format).collect(Collectors.joining(",", "[", "]"));
    }
    if (value == null || value instanceof Number || value instanceof Boolean) {
      return String.valueOf(value);
    }
    return value
        .toString()
        .chars()
        .mapToObj(c -> c < 32 || c == '"' || c == '\\' ? "\\u%04x".formatted(c) : "" + (char) c)
        .collect(Collectors.joining("", "\"", "\""));
  }

  /** Reads a reply, which is always valid. Numbers are integers. */
  static Map<?, ?> parse(String line) {
    Matcher tokens = TOKEN.matcher(line);
    tokens.find();
    return (Map<?, ?>) read(tokens);
  }

  private static Object read(Matcher tokens) {
    String token = tokens.group();
    if (token.equals("{")) {
      Map<Object, Object> map = new LinkedHashMap<>();
      while (tokens.find() && !tokens.group().equals("}")) {
        Object name = read(tokens);
        tokens.find();
        map.put(name, read(tokens));
      }
      return map;
    }
    if (token.equals("[")) {
      List<Object> list = new ArrayList<>();
      while (tokens.find() && !tokens.group().equals("]")) {
        list.add(read(tokens));
      }
      return list;
    }
    if (token.startsWith("\"")) {
      return ESCAPE
          .matcher(token.substring(1, token.length() - 1))
          .replaceAll(
              escape -> Matcher.quoteReplacement(unescape(escape.group(1), escape.group())));
    }
    return token.matches("-?\\d+") ? (Object) Long.valueOf(token) : token;
  }

  private static String unescape(String hex, String escape) {
    return hex == null ? escape.translateEscapes() : "" + (char) Integer.parseInt(hex, 16);
  }
}
