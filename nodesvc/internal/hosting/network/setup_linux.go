package network

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// loopbackIndex is that of the device lo in every network.
const loopbackIndex = 1

// openLowPorts lets the program listen on ports such as 80.
func (n *Network) openLowPorts() error {
	setting, err := n.reaper.ask(reaper.AskPortSetting, 0, 0)
	if err == nil {
		defer unix.Close(setting)
		err = os.WriteFile("/proc/self/fd/"+strconv.Itoa(setting), []byte("0"), 0)
	}
	if err != nil {
		return fmt.Errorf("cannot set ip_unprivileged_port_start in the program's network: %w", err)
	}
	return nil
}

// addRoutes does what these commands do, so that packets for all hosts pass the loopback device:
//
//	ip address add 192.0.0.2/32 dev lo
//	ip route add local default dev lo src 192.0.0.2
func (n *Network) addRoutes() error {
	device, own := native.AppendUint32(nil, loopbackIndex), n.config.Address.AsSlice()
	address := message(unix.RTM_NEWADDR, create,
		[]byte{unix.AF_INET, 32, 0, unix.RT_SCOPE_UNIVERSE}, device, attribute(unix.IFA_LOCAL, own))
	route := message(unix.RTM_NEWROUTE, create,
		[]byte{unix.AF_INET, 0, 0, 0, unix.RT_TABLE_LOCAL, unix.RTPROT_BOOT, unix.RT_SCOPE_HOST, unix.RTN_LOCAL, 0, 0, 0, 0},
		attribute(unix.RTA_OIF, device), attribute(unix.RTA_PREFSRC, own))
	socket, err := n.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE)
	if err == nil {
		defer unix.Close(socket)
		err = send(socket, slices.Concat(address, route), 2)
	}
	if err != nil {
		return fmt.Errorf("cannot add a route to the program's network: %w", err)
	}
	return nil
}

// divertConnections has the kernel deliver connections for other hosts to exitAddress.
func (n *Network) divertConnections() error {
	socket, err := n.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_NETFILTER)
	if err == nil {
		err = send(socket, ruleSet(n.config.Address), 3)
		n.running.Go(func() { _ = unix.Close(socket) }) // this waits for the kernel's clean-up, which takes several milliseconds
	}
	if err != nil {
		return fmt.Errorf("cannot add a rule to the program's network, which needs the kernel's modules nf_tables and nft_tproxy: %w", err)
	}
	return nil
}

// ruleSet returns a transaction of nftables with a table, a chain at the hook prerouting, and this rule:
//
//	meta l4proto tcp ip daddr != 127.0.0.0/8 ip daddr != 192.0.0.2 tproxy to 127.0.0.1:1
func ruleSet(own netip.Addr) []byte {
	const table, chain = "stead", "exit"
	const tproxyFamily, tproxyAddress, tproxyPort = 1, 2, 3 // NFTA_TPROXY_*
	change := func(kind uint16, attributes ...[]byte) []byte {
		return message(unix.NFNL_SUBSYS_NFTABLES<<8|kind, create, []byte{unix.NFPROTO_IPV4, 0, 0, 0}, slices.Concat(attributes...))
	}
	batch := []byte{unix.AF_UNSPEC, 0, 0, unix.NFNL_SUBSYS_NFTABLES}
	hook := nested(unix.NFTA_CHAIN_HOOK, number(unix.NFTA_HOOK_HOOKNUM, unix.NF_INET_PRE_ROUTING), number(unix.NFTA_HOOK_PRIORITY, 0))
	rule := nested(unix.NFTA_RULE_EXPRESSIONS,
		expression("meta", number(unix.NFTA_META_KEY, unix.NFT_META_L4PROTO), number(unix.NFTA_META_DREG, unix.NFT_REG_1)),
		compare(unix.NFT_CMP_EQ, []byte{unix.IPPROTO_TCP}),
		destinationIsNot([]byte{127}),
		destinationIsNot(own.AsSlice()),
		load(unix.NFT_REG_1, exitAddress.Addr().AsSlice()),
		load(unix.NFT_REG_2, binary.BigEndian.AppendUint16(nil, exitAddress.Port())),
		expression("tproxy", number(tproxyFamily, unix.NFPROTO_IPV4), number(tproxyAddress, unix.NFT_REG_1), number(tproxyPort, unix.NFT_REG_2)),
	)
	return slices.Concat(
		message(unix.NFNL_MSG_BATCH_BEGIN, 0, batch),
		change(unix.NFT_MSG_NEWTABLE, text(unix.NFTA_TABLE_NAME, table)),
		change(unix.NFT_MSG_NEWCHAIN, text(unix.NFTA_CHAIN_TABLE, table), text(unix.NFTA_CHAIN_NAME, chain), hook),
		change(unix.NFT_MSG_NEWRULE, text(unix.NFTA_RULE_TABLE, table), text(unix.NFTA_RULE_CHAIN, chain), rule),
		message(unix.NFNL_MSG_BATCH_END, 0, batch),
	)
}

func expression(name string, attributes ...[]byte) []byte {
	return nested(unix.NFTA_LIST_ELEM, text(unix.NFTA_EXPR_NAME, name), nested(unix.NFTA_EXPR_DATA, attributes...))
}

// destinationIsNot ends the rule for a packet whose destination begins with some bytes.
func destinationIsNot(prefix []byte) []byte {
	const destinationOffset = 16 // in the header of IPv4
	read := expression("payload", number(unix.NFTA_PAYLOAD_DREG, unix.NFT_REG_1), number(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_NETWORK_HEADER),
		number(unix.NFTA_PAYLOAD_OFFSET, destinationOffset), number(unix.NFTA_PAYLOAD_LEN, uint32(len(prefix))))
	return slices.Concat(read, compare(unix.NFT_CMP_NEQ, prefix))
}

// compare ends the rule unless the first register has that relation to a value.
func compare(relation uint32, value []byte) []byte {
	return expression("cmp", number(unix.NFTA_CMP_SREG, unix.NFT_REG_1), number(unix.NFTA_CMP_OP, relation),
		nested(unix.NFTA_CMP_DATA, attribute(unix.NFTA_DATA_VALUE, value)))
}

func load(register uint32, value []byte) []byte {
	return expression("immediate", number(unix.NFTA_IMMEDIATE_DREG, register), nested(unix.NFTA_IMMEDIATE_DATA, attribute(unix.NFTA_DATA_VALUE, value)))
}
