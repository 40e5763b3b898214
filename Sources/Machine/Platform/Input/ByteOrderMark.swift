// Recognises the byte order mark with which some programs begin a text file.

/// The byte order mark at the beginning of a text.
package enum ByteOrderMark {
    /// The length of the UTF-8 byte order mark at the start of `head`, the first bytes of a file: 3, or 0 if there is
    /// none.
    ///
    /// Throws if it begins like compressed data. `name` is the file's name for the error.
    package static func length(in head: some Collection<UInt8>, name: String) throws(InputError) -> Int {
        if let compression = FileCompression(head: Array(head.prefix(FileCompression.headBytes))) {
            throw InputError(
                at: name, found: "compressed data", expected: "plain text; unpack it with \(compression.unpacker)")
        }
        return head.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
    }
}
