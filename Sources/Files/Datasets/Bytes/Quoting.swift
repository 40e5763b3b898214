// Shows text from a file in messages.

/// The text in quotes, cut off after about 40 characters. Bytes that do not print become `\x00`.
func quoted(_ token: [UInt8]) -> String {
    var text = ""
    for byte in token {
        if text.utf8.count >= 40 {
            text += "…"
            break
        }
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"): text += "\\" + String(UnicodeScalar(byte))
        case 0x20..<0x7F: text += String(UnicodeScalar(byte))
        default: text += "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
        }
    }
    return "\"\(text)\""
}
