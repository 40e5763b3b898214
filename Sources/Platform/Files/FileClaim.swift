// Tells other commands that this one will write a file. Any thread may use it.

import Glibc

/// A claim on a file's name, for as long as this object exists.
///
/// The file itself is replaced again and again, so the claim is a lock on a byte of its folder. The
/// kernel drops it however the process ends. Other machines may not see that lock, so an exclusive claim also has a
/// `ClaimMarker`. Where folders cannot be locked, all claims have one.
package final class FileClaim: Sendable {
    static let refusal = "is being written by another command; wait for it, or name another file"

    private let descriptor: Int32
    private let marker: ClaimMarker?

    /// Throws if another command has a claim, and one of the two is exclusive.
    package init(_ path: String, isExclusive: Bool) throws(InputError) {
        let absolute = unsafe realpath(path, nil)
        defer { unsafe free(absolute) }
        let target = unsafe absolute.map { unsafe String(cString: $0) } ?? path
        let descriptor = unsafe open(folderName(target), O_RDONLY | O_CLOEXEC)
        let name = target.utf8.reversed().prefix { $0 != UInt8(ascii: "/") }
        let hash: Int = name.reduce(0) { $0 &* 1_000_003 &+ Int($1) }
        let byte = 2 * (hash & (1 << 60 - 1))
        // All claims have the first byte, and exclusive ones also the second.
        let foreign = isExclusive ? byte : byte + 1
        let locks = ByteLocks(descriptor: descriptor)
        let isFree = locks.alone(waitingMilliseconds: 200) {
            if locks.other(in: foreign..<foreign + 1) != nil { return false }
            locks.set(byte..<byte + (isExclusive ? 2 : 1), isLocked: true)
            return true
        }
        let hidden = "\(folderName(target))/.\(String(decoding: name.reversed(), as: UTF8.self)).claim"
        var marker: ClaimMarker?
        do throws(InputError) {
            guard isFree else { throw InputError(at: path, Self.refusal) }
            marker = try ClaimMarker.take(hidden, creates: isExclusive || !locks.areSupported, place: path)
        } catch {
            Self.release(descriptor)
            throw error
        }
        (self.descriptor, self.marker) = (descriptor, marker)
    }

    deinit { Self.release(descriptor) }

    private static func release(_ descriptor: Int32) {
        // A child between fork and exec may still have the descriptor.
        ByteLocks(descriptor: descriptor).set(0..<Int.max, isLocked: false)
        if descriptor >= 0 { close(descriptor) }
    }
}
