// Writes `--gradient-out` in the format that the file's name says. The main thread uses this code.

import Compression
import Datasets
import Platform

/// The writer of a gradient as NPZ, safetensors, NPY or raw floats.
enum GradientFile {
    /// Writes a tensor for each of `shapes` to an NPZ or safetensors file, and one vector to any other.
    static func write(_ values: [Float], names: [String], shapes: [[Int]], to path: String, option: String) throws {
        func tensor(_ index: Int, _ shape: [Int]) -> StoredTensor {
            StoredTensor(name: names[index], shape: shape, type: .float32, byteCount: 4 * shape.reduce(1, *))
        }
        let name = path.lowercased()
        // NPY and safetensors are a header and the floats. NPZ is an archive, and has no `TensorFormat`.
        let format = TensorFormat.allCases.first { name.hasSuffix($0.rawValue) }
        guard format != nil || name.hasSuffix(".npz") else {
            return try FloatVectorFile.write(values, to: path, option: option)
        }
        let tensors = (format == .npy ? [[values.count]] : shapes).enumerated().map(tensor)
        var file = try AtomicFile(replacing: path, option: option)
        if let format {
            let header = try format.header(of: tensors, at: option)
            try unsafe file.write(header.span.bytes)
            try unsafe file.write(values.span.bytes)
        } else {
            try unsafe writeArchive(values.span.bytes, of: tensors, to: &file, option: option)
        }
        try file.commit()
    }

    /// Writes a zip file with an uncompressed NPY file for each tensor. The fields are those of PKWARE's APPNOTE, 4.3.
    private static func writeArchive(
        _ values: RawSpan, of tensors: [StoredTensor], to file: inout AtomicFile, option: String
    ) throws {
        /// Little-endian integers, each with the given number of bytes.
        func fields(_ list: (value: Int, bytes: Int)...) -> [UInt8] {
            list.flatMap { field in (0..<field.bytes).map { UInt8(truncatingIfNeeded: field.value >> (8 * $0)) } }
        }
        // Zip has 32-bit offsets and a 16-bit count of files. Allow 1,024 bytes for the headers of each tensor.
        guard values.byteCount + 1_024 * tensors.count < UInt32.max, tensors.count < UInt16.max else {
            throw InputError(at: option, found: "a gradient too large for .npz", expected: "a .safetensors file")
        }
        let localHeaderSignature = 0x0403_4B50
        let directoryEntrySignature = 0x0201_4B50
        let directoryEndSignature = 0x0605_4B50
        var directory: [UInt8] = []
        var archiveOffset = 0
        var valuesOffset = 0
        for tensor in tensors {
            let name = Array("\(tensor.name).npy".utf8)
            let header = try TensorFormat.npy.header(of: [tensor], at: option)
            let numbers = values.extracting(valuesOffset..<valuesOffset + tensor.byteCount)
            var checksum = CRC32()
            unsafe checksum.add(header.span.bytes)
            checksum.add(numbers)
            let size = header.count + tensor.byteCount
            // Version 2.0, no flags, no compression, and midnight of 1 January 1980.
            let formatAndDate = fields((20, 2), (0, 2), (0, 2), (0, 2), (33, 2))
            // The checksum, the compressed and the plain size, and the lengths of the name and of the extra field.
            let entry = formatAndDate + fields((Int(checksum.value), 4), (size, 4), (size, 4), (name.count, 2), (0, 2))
            let head = fields((localHeaderSignature, 4)) + entry + name + header
            try unsafe file.write(head.span.bytes)
            try file.write(numbers)
            // No comment, disk 0, no file attributes, and the offset of the local header.
            let location = fields((0, 6), (0, 4), (archiveOffset, 4))
            directory += fields((directoryEntrySignature, 4), (20, 2)) + entry + location + name
            archiveOffset += head.count + tensor.byteCount
            valuesOffset += tensor.byteCount
        }
        let count = tensors.count
        // Disk 0, the files on this disk and in all, the directory's size and offset, and no comment.
        directory += fields(
            (directoryEndSignature, 4), (0, 4), (count, 2), (count, 2), (directory.count, 4), (archiveOffset, 4), (0, 2)
        )
        try unsafe file.write(directory.span.bytes)
    }
}
