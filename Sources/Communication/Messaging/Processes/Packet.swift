// One thread at a time owns a packet.

internal import Platform

/// The unit that travels between processes: a header and a payload. The payload either follows the header in memory, or
/// is borrowed from a rank.
@safe final class Packet: @unchecked Sendable {
    // Sendable: a thread that hands a packet on does not use it again.

    static let headerBytes = 64
    /// Packets of at least this size take their memory from a pool. The kernel would otherwise have to clear new pages
    /// for each packet.
    private static let minPooledBytes = 64 << 10
    /// The memory of up to 8 freed packets, the oldest first. A packet reuses a block of up to twice its size.
    private static let pool = Locked<[(address: UInt, capacity: Int)]>([])

    /// The packet's own block of `capacity` bytes. It holds the header, and the payload unless that is borrowed.
    private let memory: UnsafeMutableRawPointer
    private let capacity: Int
    private var borrowed: UnsafeMutableRawPointer?

    /// A packet with an uninitialised payload of `byteCount` bytes.
    init(_ header: PacketHeader, byteCount: Int = 0) {
        precondition(MemoryLayout<PacketHeader>.size <= Self.headerBytes, "the header would overlap the payload")
        let needed = Self.headerBytes + byteCount
        let pooledBlock =
            needed < Self.minPooledBytes
            ? nil
            : Self.pool.withLock { pool in
                pool.lastIndex { (needed...2 * needed).contains($0.capacity) }.map { pool.remove(at: $0) }
            }
        capacity = pooledBlock?.capacity ?? needed
        // Without a pooled block, the address 0 gives a nil pointer, so new memory is allocated.
        unsafe memory =
            unsafe UnsafeMutableRawPointer(bitPattern: pooledBlock?.address ?? 0)
            ?? .allocate(byteCount: needed, alignment: byteCount > 1_024 ? 64 : 16)
        self.header = header
        self.header.byteCount = byteCount
    }

    convenience init(_ header: PacketHeader, bytes: [UInt8]) {
        self.init(header, byteCount: bytes.count)
        unsafe payload.copyBytes(from: bytes)
    }

    /// A packet with room for any short payload.
    static func reusable() -> Packet { Packet(PacketHeader(.control), byteCount: Wire.inlineBytes) }

    var isReusable: Bool { capacity == Self.headerBytes + Wire.inlineBytes }

    /// A packet that uses the caller's memory as its payload. The payload must be longer than `Wire.inlineBytes`.
    convenience init(_ header: PacketHeader, borrowing payload: UnsafeMutableRawBufferPointer) {
        self.init(header)
        self.header.byteCount = payload.count
        unsafe borrowed = payload.baseAddress
    }

    deinit {
        guard capacity >= Self.minPooledBytes else {
            unsafe memory.deallocate()
            return
        }
        let block = (address: UInt(bitPattern: unsafe memory), capacity: capacity)
        // The address is 0 if the pool still has room. That gives a nil pointer, so nothing is freed.
        let evictedAddress = Self.pool.withLock { pool in
            pool.append(block)
            return pool.count > 8 ? pool.removeFirst().address : 0
        }
        unsafe UnsafeMutableRawPointer(bitPattern: evictedAddress)?.deallocate()
    }

    var header: PacketHeader {
        get { unsafe memory.load(as: PacketHeader.self) }
        set { unsafe memory.storeBytes(of: newValue, as: PacketHeader.self) }
    }

    var payload: UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(start: borrowed ?? memory + Self.headerBytes, count: header.byteCount)
    }

    /// The header and the first `payloadBytes` bytes of the payload.
    func head(payloadBytes: Int) -> UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: memory, count: Self.headerBytes + payloadBytes)
    }

    var bytes: [UInt8] { unsafe Array(payload) }
    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// Copies floats of `vector` into the payload, from byte `offset` on.
    func store(_ vector: Vector, _ range: Range<Int>? = nil, at offset: Int = 0) {
        let floats = unsafe UnsafeBufferPointer(rebasing: vector.floats[range ?? 0..<vector.count])
        unsafe UnsafeMutableRawBufferPointer(rebasing: payload[offset...]).copyMemory(from: .init(floats))
    }

    /// Fills `vector` from the payload, from byte `offset` on.
    func load(into vector: Vector, at offset: Int = 0) {
        unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(
            from: .init(rebasing: payload[offset..<offset + MemoryLayout<Float>.size * vector.count]))
    }
}
