// Decodes gzip with zlib. The thread that reads ahead in the file uses it.
//
// libarchive's gzip filter is not used, since it checks neither the length nor the checksum of the members.

internal import CZlib
internal import Platform

/// The decompressed text of a gzip file, which may consist of several compressed streams, called members.
@safe final class GzipDecoder: Decoder {
    private let blocks: ByteBlocks
    /// The stream must stay at one address, because zlib's own state points back to it.
    private let stream: UnsafeMutablePointer<z_stream>
    private var isInputAtEnd = false
    private var isMemberAtEnd = false
    private var earlierMembers = 0

    /// The largest window; adding 16 selects the gzip format.
    private static let windowBits = MAX_WBITS + 16

    init(_ blocks: ByteBlocks) throws(InputError) {
        self.blocks = blocks
        unsafe stream = .allocate(capacity: 1)
        unsafe stream.initialize(to: z_stream())
        let size = unsafe Int32(MemoryLayout<z_stream>.size)
        guard unsafe inflateInit2_(stream, Self.windowBits, ZLIB_VERSION, size) == Z_OK else {
            throw blocks.broken("no memory for zlib")
        }
    }

    deinit {
        unsafe inflateEnd(stream)
        unsafe stream.deallocate()
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        let room = UInt32(clamping: capacity)
        unsafe stream.pointee.next_out = target
        unsafe stream.pointee.avail_out = room
        while unsafe stream.pointee.avail_out == room {
            if unsafe stream.pointee.avail_in == 0 { try refill() }
            if isMemberAtEnd {
                try skipZeros()
                if isInputAtEnd { return 0 }
                unsafe inflateReset(stream)
                isMemberAtEnd = false
                earlierMembers += 1
            }
            switch unsafe inflate(stream, Z_NO_FLUSH) {
            case Z_OK: break
            case Z_STREAM_END: isMemberAtEnd = true
            case Z_BUF_ERROR: if isInputAtEnd { throw blocks.broken("the gzip data are cut off") }
            default: throw damaged()
            }
        }
        return unsafe Int(room - stream.pointee.avail_out)
    }

    private func refill() throws(InputError) {
        if isInputAtEnd { return }
        let block = unsafe try blocks.next()
        isInputAtEnd = block.isEmpty
        // zlib does not write to its input.
        unsafe stream.pointee.next_in = UnsafeMutablePointer(mutating: block.baseAddress)
        unsafe stream.pointee.avail_in = UInt32(block.count)
    }

    /// Skips zeros after a member: the padding of a tape or device block.
    private func skipZeros() throws(InputError) {
        while !isInputAtEnd {
            while unsafe stream.pointee.avail_in > 0 {
                if unsafe stream.pointee.next_in.pointee != 0 { return }
                unsafe stream.pointee.next_in += 1
                unsafe stream.pointee.avail_in -= 1
            }
            try refill()
        }
    }

    private func damaged() -> InputError {
        let reason = unsafe stream.pointee.msg.map { unsafe String(cString: $0) } ?? "no reason given"
        // After a member, zlib expects the header of another.
        if earlierMembers > 0 && reason == "incorrect header check" {
            return blocks.broken("other bytes follow the gzip data")
        }
        return blocks.broken("damaged gzip data: \(reason)")
    }
}
