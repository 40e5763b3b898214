// Recognises well-known file formats that could otherwise be mistaken for raw numbers.

internal import Platform

/// Formats in which other tools save tensors.
enum BinaryFormat {
    private static let signatures: [(name: String, bytes: [UInt8])] = [
        ("GGUF", Array("GGUF".utf8)), ("MATLAB", Array("MATLAB ".utf8)), ("PNG", [0x89, 0x50, 0x4E, 0x47]),
        ("NetCDF", [0x43, 0x44, 0x46, 1]), ("NetCDF", [0x43, 0x44, 0x46, 2]), ("Parquet", Array("PAR1".utf8)),
        ("Arrow", Array("ARROW1".utf8)), ("SQLite", Array("SQLite format".utf8)), ("PDF", Array("%PDF-".utf8)),
        ("GGML", Array("lmgg".utf8)), ("GGML", Array("tjgg".utf8)), ("encoded tensor", Array("RLXCODEC".utf8)),
    ]
    /// FlatBuffers name their format in bytes 4 to 7.
    private static let flatBuffers = ["TFL3": "TensorFlow Lite", "ORTM": "ONNX Runtime", "ET12": "ExecuTorch"]

    /// The name of the format of a whole file; nil if none is recognised.
    static func name(of bytes: ArraySlice<UInt8>) -> String? {
        let head = Array(bytes.prefix(512))
        if isSafeTensors(head) { return "safetensors" }
        if ZipFile.isZip(head) { return "zip (such as .npz or .pt)" }
        if isPickle(head, last: bytes.last) { return "pickle" }
        if let compression = FileCompression(head: head) { return "\(compression)" }
        if let other = FileCompression.unknown(head: head) { return other }
        if let known = signatures.first(where: { head.starts(with: $0.bytes) }) { return known.name }
        if let flat = flatBuffers[String(decoding: head.dropFirst(4).prefix(4), as: UTF8.self)] { return flat }
        if isONNX(head) { return "ONNX" }
        if head.dropFirst(257).starts(with: "ustar".utf8) { return "tar" }
        return isText(head) ? "text" : nil
    }

    /// The file begins with the length of its header in 8 bytes, and the header is a JSON object.
    private static func isSafeTensors(_ head: [UInt8]) -> Bool {
        head.count > 9 && head[4..<8].allSatisfy { $0 == 0 } && head[8] == UInt8(ascii: "{")
            && "\"} \n".utf8.contains(head[9])
    }

    /// An ONNX model has no signature, so this checks its structure. It is a protocol buffer: field 1 is a small
    /// version number, fields 2 to 6 are strings or a number, and field 7 is the graph. The graph begins with a node, a
    /// name or a tensor.
    private static func isONNX(_ head: [UInt8]) -> Bool {
        guard head.count > 4, head[0] == 0x08, (1...32).contains(head[1]) else { return false }
        var rest = head.dropFirst(2)
        while let tag = rest.popFirst(), let last = rest.prefix(10).firstIndex(where: { $0 < 0x80 }) {
            let number = rest[...last].reversed().reduce(0) { $0 &<< 7 | UInt($1 & 0x7F) }
            rest = rest[(last + 1)...]
            if tag == 0x3A { return [0x0A, 0x12, 0x2A].contains(rest.first ?? 0) }
            if tag == 0x28 { continue }
            let text = rest.prefix(Int(clamping: number))
            guard [0x12, 0x1A, 0x22, 0x32].contains(tag), text.allSatisfy({ $0 >= 9 }) else { return false }
            // A long description may push the graph beyond the bytes that we have. Accept it if it looks like text.
            if text.count < number { return text.count > 64 && isText(Array(text)) }
            rest = rest[text.endIndex...]
        }
        return false
    }

    /// Whether the file is a Python pickle. Its signature has only two bytes, which raw numbers may match by chance. So
    /// a pickle must also end with its stop code, or continue with a frame or with the magic number of PyTorch's older
    /// files.
    private static func isPickle(_ head: [UInt8], last: UInt8?) -> Bool {
        guard head.count > 3, head[0] == 0x80, (2...5).contains(head[1]) else { return false }
        let endsWithStop = last == UInt8(ascii: ".")
        let beginsWithFrame = head[1] >= 4 && head[2] == 0x95
        let beginsWithLong = head[2] == 0x8A && head[3] == 0x0A
        return endsWithStop || beginsWithFrame || beginsWithLong
    }

    /// Whether the bytes are text. Very short input does not count, because the bytes of a single float may be letters
    /// by chance. The last character of `head` may be incomplete.
    private static func isText(_ head: [UInt8]) -> Bool {
        guard head.count >= 8 || head.last == UInt8(ascii: "\n") else { return false }
        let isPrintable = { (byte: UInt8) in byte >= 32 || (9...13).contains(byte) }
        if head.starts(with: [0xFF, 0xFE]) {
            return head.indices.dropFirst(2).allSatisfy { $0.isMultiple(of: 2) ? isPrintable(head[$0]) : head[$0] == 0 }
        }
        return head.allSatisfy(isPrintable)
            && (0...3).contains { String(validating: head.dropLast($0), as: UTF8.self) != nil }
    }
}
