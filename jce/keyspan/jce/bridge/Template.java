package keyspan.jce.bridge;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;

/** PKCS #11 attributes. Each value is a Boolean, an Integer or a byte array. */
public final class Template {
  private final Map<Integer, Object> values = new LinkedHashMap<>();

  public Template put(int type, Object value) {
    values.put(type, value);
    return this;
  }

  public Template putIfAbsent(int type, Object value) {
    values.putIfAbsent(type, value);
    return this;
  }

  public Template putAll(Template other) {
    values.putAll(other.values);
    return this;
  }

  /** Returns null for an attribute that is absent. */
  public Object get(int type) {
    return values.get(type);
  }

  public Object remove(int type) {
    return values.remove(type);
  }

  void writeTo(Encoder out) {
    out.u32(values.size());
    for (Map.Entry<Integer, Object> attribute : values.entrySet()) {
      Object value = attribute.getValue();
      out.u32(attribute.getKey()).u8(1);
      if (value instanceof Boolean) {
        out.u32(1).u8((Boolean) value ? 1 : 0);
      } else if (value instanceof Integer) {
        out.u32(Long.BYTES).u64((Integer) value);
      } else {
        out.u32(((byte[]) value).length).array((byte[]) value);
      }
    }
  }

  static Template read(Reply reply) {
    Template template = new Template();
    for (int left = reply.u32(); left > 0; left--) {
      int type = reply.u32();
      if (reply.flag()) {
        reply.u32(); // the length in a C program's memory
        template.put(type, readValue(reply, type));
      }
    }
    return template;
  }

  private static Object readValue(Reply reply, int type) {
    if (Arrays.binarySearch(Protocol.FLAG_ATTRIBUTES, type) >= 0) {
      return reply.flag();
    }
    if (Arrays.binarySearch(Protocol.NUMBER_ATTRIBUTES, type) >= 0) {
      return (int) reply.number();
    }
    return reply.array();
  }
}
