import Glibc

/// Memory that detects whether a codec writes outside its buffer.
///
/// A known pattern surrounds the buffer. Under AddressSanitizer there is no pattern, because AddressSanitizer detects
/// such accesses itself, reads included.
final class GuardedBytes {
    private static let guardBytes = dlsym(nil, "__asan_init") == nil ? 128 : 0
    private static let pattern: UInt8 = 0xA7

    let byteCount: Int
    private let base: UnsafeMutableRawPointer
    let start: UnsafeMutableRawPointer

    /// - Parameter shift: the distance of the buffer from a multiple of 16, in bytes.
    init(byteCount: Int, fill: UInt8 = 0, shift: Int = 0) {
        self.byteCount = byteCount
        let space = byteCount + shift + 2 * Self.guardBytes
        base = .allocate(byteCount: space, alignment: 16)
        base.initializeMemory(as: UInt8.self, repeating: Self.pattern, count: space)
        start = base + Self.guardBytes + shift
        start.initializeMemory(as: UInt8.self, repeating: fill, count: byteCount)
    }

    convenience init(_ vector: [Float]) {
        self.init(bytes: vector.withUnsafeBytes { Array($0) })
    }

    convenience init(bytes: [UInt8]) {
        self.init(byteCount: bytes.count)
        UnsafeMutableRawBufferPointer(start: start, count: byteCount).copyBytes(from: bytes)
    }

    deinit { base.deallocate() }

    var floats: [Float] { (0..<byteCount / 4).map { start.load(fromByteOffset: 4 * $0, as: Float.self) } }

    var bytes: [UInt8] { Array(UnsafeRawBufferPointer(start: start, count: byteCount)) }

    var isUnharmed: Bool {
        let (count, intact) = (Self.guardBytes, [UInt8](repeating: Self.pattern, count: Self.guardBytes))
        return memcmp(start - count, intact, count) == 0 && memcmp(start + byteCount, intact, count) == 0
    }
}
