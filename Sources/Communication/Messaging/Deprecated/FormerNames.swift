// Former names of public symbols. Programs written against earlier versions use them.

public import Platform

@_documentation(visibility: internal)
@available(*, deprecated, renamed: "MemoryRendezvous") public typealias SharedMemory = MemoryRendezvous
@_documentation(visibility: internal)
@available(*, deprecated, renamed: "PausableRun") public typealias FabricRun<Result: Sendable> = PausableRun<Result>

extension Fabric {
    @available(*, deprecated, renamed: "openWindow(_:on:count:serverState:isCounted:lastVersion:)")
    @discardableResult
    public func openWindow(
        _ name: WindowName, on owner: Int, count: Int, aside: Int, isCounted: Bool = true, lastVersion: UInt64 = .max
    ) throws(InputError) -> Vector {
        try openWindow(
            name, on: owner, count: count, serverState: aside, isCounted: isCounted, lastVersion: lastVersion)
    }
}

extension Window {
    @available(*, deprecated, renamed: "serverState") public var aside: Vector { serverState }

    @available(*, deprecated, renamed: "post(_:_:)")
    public func offer(
        _ payload: Vector, _ apply: (_ x: Vector, _ payload: Vector, _ t: UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) { try post(payload, apply) }

    @available(*, deprecated, renamed: "post(byteCount:_:)")
    public func offer(
        byteCount: Int, _ apply: (_ x: Vector, _ t: UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) { try post(byteCount: byteCount, apply) }
}
