// Lists the tensors of a file in safetensors, NPY, NPZ or raw float32, and reads one at a time. One thread at a time
// uses an instance.

package import Platform

/// A file of named tensors. Only the tensor that is being read takes memory, unless the file is a pipe.
package final class TensorFile {
    /// The path, or `standard input`, for messages.
    package var name: String { file.name }
    /// The tensors in the order of the file. The only tensor of an NPY or raw file has the name of the file, without
    /// folder and extension.
    package private(set) var tensors: [StoredTensor] = []
    /// The members of an NPZ file that are not arrays of real numbers, such as strings.
    package private(set) var otherMembers: [String] = []
    /// Whether the file is just one vector of float32: raw, or as NPY.
    package private(set) var isVector = false
    /// Whether the file has numbers without a header.
    package private(set) var isRaw = false

    /// The metadata strings in the header of a safetensors file.
    package private(set) var metadata: [String: String] = [:]

    private let file: FileBytes
    private var storageByName: [String: Storage] = [:]
    private var zip: ZipFile?
    /// The open NPZ file and the number of its next member, so that reading all tensors in order takes one pass.
    private var cursor: (archive: ZipArchive, member: Int)?

    /// Where and how the elements of a tensor are stored.
    private struct Storage {
        /// The offset in the file, or the number of the member of an NPZ file.
        let start: Int
        var isBigEndian = false
        var isColumnMajor = false
    }

    static let formats = "safetensors, .npy, .npz, or raw little-endian float32 numbers under a name that ends in .f32"

    /// Opens `path`, or standard input for `-`, and recognises the format by the first bytes. A file named `.f32` is
    /// raw unless it begins like an NPY file.
    package convenience init(_ path: String) throws(InputError) {
        try self.init(FileBytes(path, expected: "a file of \(Self.formats)"), path: path)
    }

    init(_ file: FileBytes, path: String) throws(InputError) {
        self.file = file
        let fileName = path.split(separator: "/").last ?? ""
        let stem = path == "-" ? "input" : String(fileName[..<(fileName.lastIndex(of: ".") ?? fileName.endIndex)])
        let head = unsafe Array(file.buffer.prefix(16))
        if head.starts(with: NPYHeader.magic) {
            try listNPY(named: stem)
        } else if path.lowercased().hasSuffix(".f32") {
            try listRaw(named: stem)
        } else if SafeTensorsHeader.begins(head) {
            try listSafeTensors()
        } else if ZipFile.isZip(head) {
            try listNPZ()
        } else {
            throw InputError(
                at: name, found: head.isEmpty ? "an empty file" : "another kind of file", expected: Self.formats)
        }
    }

    // MARK: Listing

    private func add(_ tensor: StoredTensor, at storage: Storage) throws(InputError) {
        guard storageByName.updateValue(storage, forKey: tensor.name) == nil else {
            throw InputError(at: name, found: "two tensors \"\(tensor.name)\"", expected: "each name once")
        }
        tensors.append(tensor)
    }

    private func add(_ header: NPYHeader, named tensor: String, start: Int) throws(InputError) {
        guard let count = StoredTensor.elements(of: header.shape) else {
            throw InputError(
                at: place(of: tensor), found: "the shape \(header.shape)", expected: "an array that fits into memory")
        }
        try add(
            StoredTensor(
                name: tensor, shape: header.shape, type: TensorType(header),
                byteCount: count * header.type.byteCount),
            at: Storage(start: start, isBigEndian: header.type.isBigEndian, isColumnMajor: header.isColumnMajor))
    }

    private func listRaw(named tensor: String) throws(InputError) {
        let bytes = unsafe file.buffer.count
        guard bytes > 0, bytes.isMultiple(of: 4) else {
            throw InputError(at: name, found: "\(bytes) bytes", expected: Self.formats)
        }
        try add(StoredTensor(name: tensor, shape: [bytes / 4], type: .float32, byteCount: bytes), at: Storage(start: 0))
        isVector = true
        isRaw = true
    }

    private func listNPY(named tensor: String) throws(InputError) {
        let reader = try ByteReader(file.decoder())
        let header = try NPYHeader(name: name, reader, aliases: TensorType.numPyAliasSizes)
        try add(header, named: tensor, start: reader.headerBytes)
        try checkByteCount(unsafe file.buffer.count - reader.headerBytes, of: tensors[0])
        isVector = header.shape.count == 1 && header.shape[0] > 0 && tensors[0].type == .float32
    }

    private func listSafeTensors() throws(InputError) {
        let (header, dataStart) = try unsafe SafeTensorsHeader.parse(file.buffer, name: name)
        metadata = header.metadata
        for (tensor, offset) in try unsafe header.layout(dataBytes: file.buffer.count - dataStart, name: name) {
            try add(tensor, at: Storage(start: dataStart + offset))
        }
    }

    private func listNPZ() throws(InputError) {
        let zip = try file.zipFile()
        let archive = try ZipArchive(zip)
        var member = 0
        while let array = try archive.nextArray() {
            defer { member += 1 }
            let header: NPYHeader
            do {
                header = try NPYHeader(name: place(of: array), ByteReader(archive), aliases: TensorType.numPyAliasSizes)
            } catch {
                // Rethrow errors of the zip file itself. An error about this member only means that it is not a numeric
                // array.
                guard error.place == place(of: array) else { throw error }
                otherMembers.append(array)
                continue
            }
            try add(header, named: array, start: member)
        }
        guard !tensors.isEmpty else {
            throw InputError(
                at: name, found: "a zip file without NumPy arrays of numbers, such as a .pt file",
                expected: Self.formats)
        }
        self.zip = zip
    }

    /// How error messages refer to a tensor.
    package func place(of tensor: String) -> String {
        isVector ? name : "\(name), tensor \"\(tensor)\""
    }

    private func checkByteCount(_ bytes: Int, of tensor: StoredTensor) throws(InputError) {
        guard bytes != tensor.byteCount else { return }
        throw InputError(
            at: place(of: tensor.name), found: "\(bytes) bytes of numbers",
            expected: "\(tensor.byteCount), for \(tensor.type) in the shape \(tensor.shape)")
    }

    // MARK: Reading

    /// Writes the elements of a tensor of floats to `values` in row-major order. Throws if one is not finite as a
    /// float32.
    package func read(_ tensor: StoredTensor, into values: inout MutableSpan<Float>) throws {
        if let fault = try convert(tensor, into: &values) { throw fault }
    }

    /// Like `read`, but if an element is not finite, returns the error instead of throwing it. `values` are then
    /// undefined.
    package func convert(_ tensor: StoredTensor, into values: inout MutableSpan<Float>) throws -> InputError? {
        precondition(values.count == tensor.count, "\(values.count) floats for a tensor of \(tensor.count)")
        guard tensor.count > 0 else { return nil }
        var fault: InputError?
        try withBytes(of: tensor) { bytes in
            unsafe bytes.withUnsafeBytes { bytes in
                let raw = bytes.baseAddress!
                let isFinite = unsafe values.withUnsafeMutableBufferPointer {
                    unsafe tensor.type.convert(tensor.count, at: raw, into: $0.baseAddress!)
                }
                if isFinite { return }
                let index = (0..<tensor.count).first { unsafe !Float(tensor.type.value($0, at: raw)).isFinite } ?? 0
                fault = unsafe InputError(
                    at: "\(place(of: tensor.name)), element \(index)", found: "\(tensor.type.value(index, at: raw))",
                    expected: "a finite number within the range of float32")
            }
        }
        return fault
    }

    /// The elements of a tensor of floats in row-major order.
    package func values(of tensor: StoredTensor) throws -> [Float] {
        var values = [Float](repeating: 0, count: tensor.count)
        var span = values.mutableSpan
        try read(tensor, into: &span)
        return values
    }

    /// Calls `body` with the elements of a tensor of any type, little-endian and in row-major order.
    package func withBytes(of tensor: StoredTensor, _ body: (RawSpan) throws -> Void) throws {
        let storage = storageByName[tensor.name]!
        // The bytes are read in place unless they are zipped or need reordering. An unneeded buffer has size 0.
        let unpacked = try PageBuffer<UInt8>(count: zip == nil ? 0 : tensor.byteCount, hugePages: true)
        if let zip { try unsafe unpack(tensor, member: storage.start, of: zip, into: unpacked.pointer) }
        var start = unsafe zip == nil ? file.buffer.baseAddress! + storage.start : UnsafeRawPointer(unpacked.pointer)
        let isReordered = storage.isBigEndian || storage.isColumnMajor
        let reordered = try PageBuffer<UInt8>(count: isReordered ? tensor.byteCount : 0, hugePages: true)
        if isReordered {
            unsafe Self.reorder(tensor, storage, from: start, into: reordered.pointer)
            unsafe start = UnsafeRawPointer(reordered.pointer)
        }
        try unsafe body(RawSpan(_unsafeStart: start, byteCount: tensor.byteCount))
        // The buffers must live until `body` has returned.
        _ = consume unpacked
        _ = consume reordered
        file.releasePages()
        try file.checkUnchanged()
    }

    /// Decompresses the elements of a tensor from an NPZ file.
    private func unpack(
        _ tensor: StoredTensor, member: Int, of zip: ZipFile, into target: UnsafeMutablePointer<UInt8>
    ) throws(InputError) {
        let mustRewind = cursor.map { $0.member > member } ?? true
        if mustRewind { cursor = (try ZipArchive(zip), 0) }
        let (archive, nextMember) = cursor.take()!
        for _ in nextMember...member {
            guard try archive.nextFile() != nil else {
                throw InputError(at: name, found: "a file that changed while it was read", expected: TextFile.untouched)
            }
        }
        let reader = try ByteReader(archive)
        _ = try NPYHeader(name: place(of: tensor.name), reader, aliases: TensorType.numPyAliasSizes)
        var bytes = 0
        while bytes < tensor.byteCount {
            let more = try unsafe archive.read(into: target + bytes, capacity: min(tensor.byteCount - bytes, 1 << 30))
            if more == 0 { break }
            bytes += more
        }
        // libarchive verifies the checksum at the end of the member.
        try checkByteCount(bytes + reader.skipRest(), of: tensor)
        cursor = (archive, member + 1)
    }

    /// Copies the elements of a NumPy array so that they are little-endian and in row-major order.
    private static func reorder(
        _ tensor: StoredTensor, _ storage: Storage, from source: UnsafeRawPointer, into target: UnsafeMutableRawPointer
    ) {
        func copy<Word: FixedWidthInteger & BitwiseCopyable>(_: Word.Type) {
            // Row-major elements need no reordering, so treat them as a single axis.
            let shape = storage.isColumnMajor && !tensor.shape.isEmpty ? tensor.shape : [tensor.count]
            let size = MemoryLayout<Word>.size
            let length = shape[shape.count - 1]
            let rows = tensor.count / length
            for row in 0..<rows {
                // A row is a run along the last axis. In column-major order the first axis varies fastest. So the row
                // begins at `first`, its number with the axes reversed, and its elements are `rows` apart.
                var rest = row
                var first = 0
                for extent in shape.dropLast().reversed() {
                    first = first * extent + rest % extent
                    rest /= extent
                }
                for k in 0..<length {
                    let word = unsafe source.loadUnaligned(fromByteOffset: size * (first + k * rows), as: Word.self)
                    unsafe target.storeBytes(
                        of: storage.isBigEndian ? word.byteSwapped : word, toByteOffset: size * (row * length + k),
                        as: Word.self)
                }
            }
        }
        guard tensor.count > 0 else { return }
        switch tensor.type.byteCount {
        case 1: copy(UInt8.self)
        case 2: copy(UInt16.self)
        case 4: copy(UInt32.self)
        default: copy(UInt64.self)
        }
    }
}
