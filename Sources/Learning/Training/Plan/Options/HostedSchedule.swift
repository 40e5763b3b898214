// Asks a host program for the step size of each step. All ranks use this code.

internal import Platform

/// A step size schedule that the host program computes.
struct HostedSchedule: Sendable, Equatable {
    /// The step sizes of one run. They are fetched in blocks, so that few steps wait for the host.
    final class Values: Sendable {
        private static let blockLength = 256

        private let steps: Int
        private let host: HostLink.Instance
        private let blocks = Locked<[Int: [Float]]>([:])

        fileprivate init(_ host: HostLink.Instance, steps: Int) {
            self.host = host
            self.steps = steps
        }

        /// The size of a step. Steps after the end of the run get the last size. All sizes are 0 once the job is
        /// cancelled.
        subscript(step: Int) -> Float {
            let (block, offset) = min(step, steps - 1).quotientAndRemainder(dividingBy: Self.blockLength)
            return blocks.withLock { blocks in
                if let known = blocks[block] { return known[offset] }
                let first = block * Self.blockLength
                var sizes = [Float](repeating: 0, count: min(Self.blockLength, steps - first))
                unsafe sizes.withUnsafeMutableBufferPointer {
                    _ = unsafe host.ask(.stepSizes(first: first, sizes: .init($0)))
                }
                blocks[block] = sizes
                return sizes[offset]
            }
        }
    }

    let name: String
    let link: HostLink

    /// The step sizes of a run with `steps` steps. `steps` must be at least 1.
    func values(steps: Int) -> Values { Values(link.makeInstance(), steps: steps) }

    static func == (a: Self, b: Self) -> Bool { a.link === b.link }
}
