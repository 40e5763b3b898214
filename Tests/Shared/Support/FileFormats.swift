// Writes small files in the formats of other programs, byte by byte.

public func bigEndian(_ value: Int, _ bytes: Int) -> [UInt8] {
    (0..<bytes).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
}

public func littleEndian(_ value: Int, _ bytes: Int) -> [UInt8] { bigEndian(value, bytes).reversed() }

/// An IDX file with these numbers. `type` is the code of their type.
public func idx(_ type: UInt8, _ shape: [Int], _ numbers: [UInt8]) -> [UInt8] {
    [0, 0, type, UInt8(shape.count)] + shape.flatMap { bigEndian($0, 4) } + numbers
}

/// An IDX file of bytes.
public func idx(_ shape: [Int], _ bytes: [UInt8]) -> [UInt8] { idx(8, shape, bytes) }

/// A NumPy array: version, the dictionary as Python writes it, and the numbers.
public func npy(
    _ type: String, _ shape: String, _ numbers: [UInt8], order: String = "False", version: UInt8 = 1
) -> [UInt8] {
    let header = Array("{'descr': '\(type)', 'fortran_order': \(order), 'shape': \(shape), }   \n".utf8)
    let length = littleEndian(header.count, version == 1 ? 2 : 4)
    return [0x93] + Array("NUMPY".utf8) + [version, 0] + length + header + numbers
}

/// The checksum of zip and gzip files.
private func crc32(_ bytes: some Sequence<UInt8>) -> Int {
    var remainder: UInt32 = ~0
    for byte in bytes {
        remainder ^= UInt32(byte)
        for _ in 0..<8 { remainder = remainder >> 1 ^ (remainder & 1 == 1 ? 0xEDB8_8320 : 0) }
    }
    return Int(~remainder)
}

/// A gzip file with uncompressed blocks.
public func gzip(_ text: String) -> [UInt8] {
    let bytes = Array(text.utf8)
    var file: [UInt8] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 255]
    for start in stride(from: 0, to: bytes.count, by: 65_535) {
        let block = bytes[start..<min(bytes.count, start + 65_535)]
        file.append(block.endIndex == bytes.count ? 1 : 0)
        file += littleEndian(block.count, 2) + littleEndian(~block.count & 65_535, 2) + block
    }
    return file + littleEndian(crc32(bytes), 4) + littleEndian(bytes.count, 4)
}

/// A zip file whose entries are not compressed.
public func zip(_ entries: [(name: String, bytes: [UInt8])]) -> [UInt8] {
    var file: [UInt8] = []
    var directory: [UInt8] = []
    for (name, bytes) in entries {
        let offset = file.count
        let common =
            littleEndian(20, 2) + littleEndian(0, 8) + littleEndian(crc32(bytes), 4) + littleEndian(bytes.count, 4)
            + littleEndian(bytes.count, 4) + littleEndian(name.utf8.count, 2) + littleEndian(0, 2)
        file += [0x50, 0x4B, 3, 4] + common + Array(name.utf8) + bytes
        directory += [0x50, 0x4B, 1, 2] + littleEndian(20, 2) + common
        directory += littleEndian(0, 2) + littleEndian(0, 2) + littleEndian(0, 2) + littleEndian(0, 4)
        directory += littleEndian(offset, 4) + Array(name.utf8)
    }
    let start = file.count
    return file + directory + [0x50, 0x4B, 5, 6] + littleEndian(0, 4) + littleEndian(entries.count, 2)
        + littleEndian(entries.count, 2) + littleEndian(directory.count, 4) + littleEndian(start, 4)
        + littleEndian(0, 2)
}

/// The little-endian bytes of numbers.
public func rawBytes<Number: BitwiseCopyable>(_ numbers: [Number]) -> [UInt8] { numbers.withUnsafeBytes { Array($0) } }

/// A safetensors file with the tensors in this order. The header is not padded, so the elements may be unaligned.
/// `metadata` is a JSON object.
public func safetensors(
    _ tensors: [(name: String, type: String, shape: [Int], bytes: [UInt8])], metadata: String? = nil
) -> [UInt8] {
    var end = 0
    let entries = tensors.map { name, type, shape, bytes in
        end += bytes.count
        return #""\#(name)":{"dtype":"\#(type)","shape":\#(shape),"data_offsets":\#([end - bytes.count, end])}"#
    }
    let all = (metadata.map { [#""__metadata__":\#($0)"#] } ?? []) + entries
    let header = Array("{\(all.joined(separator: ","))}".utf8)
    return littleEndian(header.count, 8) + header + tensors.flatMap(\.bytes)
}
