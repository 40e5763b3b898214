// Reads the header and the numbers of an array. The reading thread calls it, and all cores read a plain file or memory.

internal import Glibc
internal import Platform

/// Reads the bytes of an array and counts them.
@safe final class ByteReader {
    private enum Source {
        case stream(any Decoder)
        /// A regular file without compression.
        case file(descriptor: Int32, name: String)
        case memory(RawArray)
    }

    /// The number of bytes read so far, and how many of them were the header.
    private(set) var count = 0
    private(set) var headerBytes = 0
    /// Whether the numbers are labels. If so, integers beyond 2^53 keep their exact value (see `Label.remainder`).
    var keepsRemainders = false
    private(set) var remainders: [LabelRemainder] = []
    private let source: Source
    private let buffer: PageBuffer<UInt8>

    private init(from source: Source) throws(InputError) {
        self.source = source
        // The buffer's size is a multiple of every element size, so no number is split between two reads.
        buffer = try PageBuffer(count: 256 << 10)
    }

    convenience init(_ decoder: any Decoder) throws(InputError) { try self.init(from: .stream(decoder)) }

    convenience init(_ array: RawArray) throws(InputError) { try self.init(from: .memory(array)) }

    /// Reads from `input`, which must stay open.
    convenience init(_ input: DataInput) throws(InputError) {
        try self.init(
            from: input.canBeMapped
                ? .file(descriptor: input.file.descriptor, name: input.name) : .stream(input.decoder))
    }

    /// The next `wanted` bytes of the header, or fewer at the end of the file.
    func header(_ wanted: Int) throws(InputError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < wanted {
            let readCount = try fill(min(buffer.count, wanted - bytes.count))
            unsafe bytes.append(contentsOf: UnsafeBufferPointer(start: buffer.pointer, count: readCount))
            if readCount == 0 { break }
        }
        headerBytes += bytes.count
        return bytes
    }

    /// Reads and converts `wanted` numbers, or fewer at the end of the file; returns how many.
    func numbers<Value: ArrayElement>(
        _ wanted: Int, _ type: NumberType, into target: UnsafeMutablePointer<Value>
    ) throws(InputError) -> Int {
        // The loop reads what the parallel reads leave: all of a stream, or the rest from the first failed block on.
        var done = unsafe numbersOnAllCores(wanted, type, into: target)
        while done < wanted {
            let bytes = min(buffer.count, (wanted - done) * type.byteCount)
            let readCount = try fill(bytes)
            unsafe Value.take(readCount / type.byteCount, type, at: buffer.pointer, into: target + done)
            if keepsRemainders {
                unsafe remainders += type.remainders(readCount / type.byteCount, at: buffer.pointer, firstRow: done)
            }
            done += readCount / type.byteCount
            if readCount < bytes { break }
        }
        return done
    }

    /// Reads and converts numbers of a plain file or of memory in parallel blocks. Returns how many numbers were read. If a
    /// block fails, only the blocks before it count.
    private func numbersOnAllCores<Value: ArrayElement>(
        _ wanted: Int, _ type: NumberType, into target: UnsafeMutablePointer<Value>
    ) -> Int {
        if case .stream = source { return 0 }
        let start = count
        let size = type.byteCount
        let keepsRemainders = keepsRemainders
        let blocks = Blocks.map(of: wanted) { block -> [LabelRemainder]? in
            let raw = UnsafeMutableRawPointer.allocate(byteCount: block.count * size, alignment: 8)
            defer { unsafe raw.deallocate() }
            let readCount = unsafe try? read(
                at: start + block.lowerBound * size, into: raw, capacity: block.count * size)
            guard readCount == block.count * size else { return nil }
            unsafe Value.take(block.count, type, at: raw, into: target + block.lowerBound)
            return keepsRemainders ? unsafe type.remainders(block.count, at: raw, firstRow: block.lowerBound) : []
        }
        let completeBlocks = blocks.prefix { $0 != nil }.compactMap(\.self)
        remainders += completeBlocks.joined()
        let done = min(wanted, completeBlocks.count * Blocks.usualLength)
        count += done * size
        return done
    }

    /// Reads to the end of the file and returns the number of bytes.
    func skipRest() throws(InputError) -> Int {
        let before = count
        while try fill(buffer.count) > 0 {}
        return count - before
    }

    /// Reads `wanted` bytes into the buffer, or fewer at the end of the file; returns how many.
    private func fill(_ wanted: Int) throws(InputError) -> Int {
        var filled = 0
        while filled < wanted {
            let readCount = unsafe try read(
                at: count + filled, into: buffer.pointer + filled, capacity: wanted - filled)
            if readCount == 0 { break }
            filled += readCount
        }
        count += filled
        return filled
    }

    private func read(at position: Int, into target: UnsafeMutableRawPointer, capacity: Int) throws(InputError) -> Int {
        switch source {
        case .stream(let decoder):
            return unsafe try decoder.read(into: target.assumingMemoryBound(to: UInt8.self), capacity: capacity)
        case .memory(let array):
            let part = unsafe UnsafeRawBufferPointer(rebasing: array.bytes.dropFirst(position).prefix(capacity))
            unsafe UnsafeMutableRawBufferPointer(start: target, count: capacity).copyMemory(from: part)
            return part.count
        case .file(let descriptor, let name):
            let readCount = unsafe pread(descriptor, target, capacity, position)
            if readCount >= 0 { return readCount }
            let reason = unsafe String(cString: strerror(errno)).lowercased()
            throw InputError(at: name, found: "bytes that cannot be read (\(reason))", expected: "a readable file")
        }
    }
}
